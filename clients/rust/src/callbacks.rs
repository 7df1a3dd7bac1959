// SPDX-License-Identifier: Apache-2.0
//! The closures that the engine calls, and the rules that keep them from harming it.

use std::any::Any;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::ffi::{c_char, c_int, c_void};
use std::panic::{AssertUnwindSafe, RefUnwindSafe, UnwindSafe, catch_unwind};
use std::sync::Arc;
use std::{fmt, ptr, thread};

use crate::error::{Result, c_string};
use crate::ffi;

/// The new value that a [merge operator](crate::Options::merge_operator) returns, or why it failed.
pub type MergeResult = Result<Vec<u8>, Box<dyn std::error::Error + Send + Sync>>;

/// The decision of a [compaction filter](crate::Options::compaction_filter).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FilterVerdict {
    /// Leaves the entry as it is.
    Keep,
    /// Deletes the entry.
    Delete,
    /// Replaces its value, unless the new one exceeds 64 MiB.
    Replace(Vec<u8>),
}

/// What an [event listener](crate::Options::event_listener) receives, and `EVENTS.log` records.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Event<'a> {
    /// What happened.
    pub kind: EventKind,
    /// Details for people.
    pub text: &'a str,
}

/// The kind of an [`Event`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum EventKind {
    /// The database was opened.
    Opened,
    /// The database was closed.
    Closed,
    /// A memtable was written to a table.
    Flushed,
    /// A compaction rewrote, moved or dropped tables.
    Compacted,
    /// Writes stalled. The text gives the cause.
    WriteStall,
    /// A file is corrupt or unreadable. Intact data is still served.
    Damaged,
    /// The disk is full, and puts fail until there is space.
    NoSpace,
    /// Puts succeed again.
    SpaceAgain,
    /// A write or sync failed, and the database is read-only until it is reopened.
    ReadOnly,
    /// An event that this version of the crate has no name for.
    Other,
    /// A mirror sends its reads to the cluster. Each cause is reported once.
    Mirror,
}

type Merge = Arc<dyn Fn(&[u8], Option<&[u8]>, &[u8]) -> MergeResult + Send + Sync>;
type Filter = Arc<dyn Fn(&str, &[u8], &[u8]) -> FilterVerdict + Send + Sync>;
type Listener = Arc<dyn Fn(Event<'_>) + Send + Sync>;

#[derive(Clone)]
pub(crate) struct MergeOperator {
    pub merge: Merge,
    pub is_associative: bool,
}

#[derive(Clone, Default)]
pub(crate) struct Callbacks {
    pub merge_operators: BTreeMap<String, MergeOperator>,
    pub fallback_merge: Option<Merge>,
    pub filter: Option<Filter>,
    pub listener: Option<Listener>,
}

// The closures never see a panic of the database's caller, and their own are caught.
impl UnwindSafe for Callbacks {}
impl RefUnwindSafe for Callbacks {}

impl fmt::Debug for Callbacks {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = formatter.debug_struct("Callbacks");
        fields.field("merge_operators", &self.merge_operators.keys()).finish_non_exhaustive()
    }
}

impl Callbacks {
    /// # Safety
    ///
    /// `options` is live and not shared. `self` neither moves nor changes until the options and
    /// every handle of a database that is opened with them are freed.
    pub unsafe fn install(&self, options: *mut ffi::firn_options) -> Result<()> {
        fn context<T>(closure: &T) -> *mut c_void {
            ptr::from_ref(closure).cast_mut().cast()
        }
        // SAFETY: Each context has the type that its function expects, and lives long enough, as
        // the caller guarantees. The library copies the name.
        unsafe {
            for (keyspace, operator) in &self.merge_operators {
                ffi::firn_options_set_merge_operator(
                    options,
                    c_string("keyspace", keyspace.as_bytes())?.as_ptr(),
                    call_merge,
                    context::<Merge>(&operator.merge),
                    operator.is_associative.into(),
                );
            }
            if let Some(merge) = &self.fallback_merge {
                ffi::firn_options_set_merge(options, call_merge, context::<Merge>(merge));
            }
            if let Some(filter) = &self.filter {
                ffi::firn_options_set_filter(options, call_filter, context::<Filter>(filter));
            }
            if let Some(listener) = &self.listener {
                ffi::firn_options_set_event(options, call_listener, context::<Listener>(listener));
            }
        }
        Ok(())
    }
}

thread_local! {
    static IS_IN_CALLBACK: Cell<bool> = const { Cell::new(false) };
}

#[inline]
pub(crate) fn assert_outside() {
    assert!(
        !IS_IN_CALLBACK.get(),
        "a callback must not call Firn: send the work to another thread"
    );
}

/// Runs `cleanup` now, or on a new thread if this one is in a callback: closing a database waits
/// for its callbacks. If no thread starts, `cleanup` is dropped.
#[inline]
pub(crate) fn run_outside(cleanup: impl FnOnce() + Send + 'static) {
    if IS_IN_CALLBACK.get() {
        drop(thread::Builder::new().spawn(cleanup));
    } else {
        cleanup();
    }
}

/// Runs the user's code, and returns the message if it panics.
fn contain<T>(callback: impl FnOnce() -> T) -> Result<T, String> {
    let was_in_callback = IS_IN_CALLBACK.replace(true);
    let result = catch_unwind(AssertUnwindSafe(callback)).map_err(describe_panic);
    IS_IN_CALLBACK.set(was_in_callback);
    result
}

fn describe_panic(mut payload: Box<dyn Any + Send>) -> String {
    let text = payload.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| payload.downcast_ref::<&str>().copied());
    let message = format!("it panicked: {}", text.unwrap_or("no message"));
    // Dropping the payload runs the user's code too.
    while let Err(next) = catch_unwind(AssertUnwindSafe(|| drop(payload))) {
        payload = next;
    }
    message
}

/// Returns a copy for the library to free, followed by a zero byte.
fn malloc_copy(bytes: &[u8]) -> *mut u8 {
    // SAFETY: The new allocation has room for the bytes and one more.
    unsafe {
        let copy = ffi::malloc(bytes.len() + 1).cast::<u8>();
        if copy.is_null() {
            std::alloc::handle_alloc_error(std::alloc::Layout::for_value(bytes));
        }
        ptr::copy_nonoverlapping(bytes.as_ptr(), copy, bytes.len());
        copy.add(bytes.len()).write(0);
        copy
    }
}

unsafe extern "C" fn call_merge(
    context: *mut c_void,
    key: *const u8,
    key_size: usize,
    value: *const u8,
    value_size: usize,
    operand: *const u8,
    operand_size: usize,
    result: *mut *mut u8,
    result_size: *mut usize,
) {
    // SAFETY: `install` chose the context, and the library's arguments are valid during the call.
    unsafe {
        let merge = &*context.cast::<Merge>();
        let (key, operand) = (ffi::bytes(key, key_size), ffi::bytes(operand, operand_size));
        let value = (!value.is_null()).then(|| ffi::bytes(value, value_size));
        let merged = contain(|| merge(key, value, operand).map_err(|error| error.to_string()));
        let (bytes, size) = match &merged {
            Ok(Ok(merged)) => (merged.as_slice(), merged.len()),
            Ok(Err(cause)) | Err(cause) => (cause.as_bytes(), ffi::FIRN_MERGE_FAILED),
        };
        result.write(malloc_copy(bytes));
        result_size.write(size);
    }
}

unsafe extern "C" fn call_filter(
    context: *mut c_void,
    keyspace: *const c_char,
    key: *const u8,
    key_size: usize,
    value: *const u8,
    value_size: usize,
    result: *mut *mut u8,
    result_size: *mut usize,
) -> c_int {
    // SAFETY: `install` chose the context, and the library's arguments are valid during the call.
    unsafe {
        let filter = &*context.cast::<Filter>();
        let (key, value) = (ffi::bytes(key, key_size), ffi::bytes(value, value_size));
        match contain(|| filter(&ffi::text(keyspace), key, value)) {
            Ok(FilterVerdict::Keep) | Err(_) => ffi::FIRN_KEEP,
            Ok(FilterVerdict::Delete) => ffi::FIRN_DELETE,
            Ok(FilterVerdict::Replace(replacement)) => {
                result.write(malloc_copy(&replacement));
                result_size.write(replacement.len());
                ffi::FIRN_REPLACE
            }
        }
    }
}

unsafe extern "C" fn call_listener(context: *mut c_void, kind: *const c_char, text: *const c_char) {
    // SAFETY: `install` chose the context, and the library's strings are valid during the call.
    let (listener, kind, text) =
        unsafe { (&*context.cast::<Listener>(), ffi::text(kind), ffi::text(text)) };
    let kind = match &*kind {
        "opened" => EventKind::Opened,
        "closed" => EventKind::Closed,
        "flushed" => EventKind::Flushed,
        "merged" => EventKind::Compacted,
        "held up" => EventKind::WriteStall,
        "damaged" => EventKind::Damaged,
        "no space" => EventKind::NoSpace,
        "space again" => EventKind::SpaceAgain,
        "read-only" => EventKind::ReadOnly,
        "mirror" => EventKind::Mirror,
        _ => EventKind::Other,
    };
    drop(contain(|| listener(Event { kind, text: &text }))); // The panic hook has reported it.
}
