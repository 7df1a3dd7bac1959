// SPDX-License-Identifier: Apache-2.0
//! Runs a closure in the library's retry loop.

use std::ffi::{CStr, c_void};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::{ptr, thread};

use crate::error::{Error, Result, check};
use crate::{Keyspace, MirrorStatus, Transaction, ffi};

const BODY_FAILURE: &CStr = c"the body failed";

/// Runs the body once, and returns whether to commit. It does not unwind.
type Attempt<'a> = &'a mut dyn FnMut(*mut ffi::firn_transaction) -> bool;

pub(crate) fn transact<T, E: From<Error>>(
    home: &Keyspace,
    mut body: impl FnMut(&Transaction<'_>) -> Result<T, E>,
) -> Result<T, E> {
    let mut last: Option<thread::Result<Result<T, E>>> = None;
    let mut runs = 0_u64;
    let mut attempt: Attempt<'_> = &mut |raw| {
        // The library retries any failure after a lost snapshot. But a panic is final, unless stale
        // data from a mirror may have caused it.
        if matches!(last, Some(Err(_))) && (runs > 1 || MirrorStatus::of(home).is_none()) {
            return false;
        }
        runs += 1;
        let previous = last.take();
        // SAFETY: The library lends the transaction until this returns, and it is released below.
        let transaction = unsafe { Transaction::from_raw(home, raw) };
        let outcome = catch_unwind(AssertUnwindSafe(|| {
            drop(previous); // It may hold a lock that the body takes.
            body(&transaction)
        }));
        transaction.release();
        matches!(last.insert(outcome), Ok(Ok(_)))
    };
    // SAFETY: The handles are live, and only this thread uses the context, during the call.
    let committed = unsafe {
        let context = (&raw mut attempt).cast();
        check(ffi::firn_transact(home.raw(), call_attempt, context, home.options()))
    };
    match (last, committed) {
        (_, Err(error)) if !is_body_failure(&error) => Err(error.into()),
        (Some(Err(panic)), _) => resume_unwind(panic),
        (Some(Ok(Err(error))), _) => Err(error),
        (Some(Ok(Ok(value))), Ok(())) => Ok(value),
        (_, committed) => Err(committed.expect_err("libfirn committed without an attempt").into()),
    }
}

fn is_body_failure(error: &Error) -> bool {
    error.to_string().as_bytes().ends_with(BODY_FAILURE.to_bytes())
}

unsafe extern "C" fn call_attempt(
    context: *mut c_void,
    transaction: *mut ffi::firn_transaction,
) -> *mut ffi::firn_error {
    // SAFETY: The context is the Attempt of the running `transact`, and the text is a C string.
    unsafe {
        if (*context.cast::<Attempt<'_>>())(transaction) {
            ptr::null_mut()
        } else {
            ffi::firn_error_new(ffi::FIRN_INVALID_ARGUMENT, BODY_FAILURE.as_ptr())
        }
    }
}
