// SPDX-License-Identifier: Apache-2.0
use std::collections::BTreeSet;
use std::io::Write;
use std::mem::offset_of;
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, Stdio};

use super::*;

const HEADER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/engine/include/firn/c.h");

/// The constants and functions that the crate does not use.
const UNUSED: &[&str] = &[
    "FIRN_TUPLE_BOOL",
    "FIRN_TUPLE_BYTES",
    "FIRN_TUPLE_DOUBLE",
    "FIRN_TUPLE_INTEGER",
    "FIRN_TUPLE_TEXT",
    "FIRN_TUPLE_UNSIGNED",
    "firn_batch_append_batch",
    "firn_batch_for_each",
    "firn_blob_files",
    "firn_compact_level",
    "firn_levels",
    "firn_multi_contains",
    "firn_parse_tuple_key",
    "firn_resources_new",
    "firn_restore_archive",
    "firn_tuple_key",
    "firn_tuple_range",
];

pub trait CType {
    fn in_c() -> String;
}

macro_rules! c_types {
    ($($type:ty => $name:literal),*) => {$(
        impl CType for $type {
            fn in_c() -> String {
                $name.into()
            }
        }
    )*};
}

c_types! {
    c_void => "void", u8 => "char", i8 => "char", c_int => "int",
    c_uint => "unsigned", i64 => "int64_t", u64 => "uint64_t", usize => "size_t",
    f64 => "double", firn_entry => "firn_entry", firn_archive_point => "firn_archive_point",
    firn_archive_span => "firn_archive_span"
}

impl<T: CType> CType for *const T {
    fn in_c() -> String {
        T::in_c() + " const*"
    }
}

impl<T: CType> CType for *mut T {
    fn in_c() -> String {
        T::in_c() + "*"
    }
}

pub fn function(result: &[String], arguments: &[String]) -> String {
    let result = result.first().map_or("void", String::as_str);
    let arguments = if arguments.is_empty() { "void".into() } else { arguments.join(", ") };
    format!("__typeof__({result} ({arguments}))")
}

fn has_type(expression: &str, type_in_c: &str) -> String {
    format!("__builtin_types_compatible_p(__typeof__({expression}), {type_in_c})")
}

/// Returns the compiler's complaints about conditions that do not hold after including the header.
fn refute(conditions: &[String]) -> String {
    let mut compiler = Command::new("cc")
        .args(["-fsyntax-only", "-include", HEADER, "-xc", "-"])
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = compiler.stdin.take().unwrap();
    for condition in conditions {
        writeln!(input, "_Static_assert({condition}, \"{condition}\");").unwrap();
    }
    drop(input);
    String::from_utf8(compiler.wait_with_output().unwrap().stderr).unwrap()
}

#[test]
fn declarations_match_the_header() {
    fn field_type<S, T: CType>(_: fn(S) -> T) -> String {
        T::in_c()
    }
    let mut conditions = Vec::new();
    macro_rules! fields {
        ($type:ident: $($name:ident),*) => {
            let type_in_c = $type::in_c();
            conditions.push(format!("sizeof({type_in_c}) == {}", size_of::<$type>()));
            $(
                let (name, offset) = (stringify!($name), offset_of!($type, $name));
                conditions.push(format!("offsetof({type_in_c}, {name}) == {offset}"));
                let field = format!("(({type_in_c}*)0)->{name}");
                conditions.push(has_type(&field, &field_type(|value: $type| value.$name)));
            )*
        };
    }
    fields!(firn_entry:
        kind, key, key_size, value, value_size, keyspace, keyspace_size, expires, sequence,
        expire_after);
    fields!(firn_archive_point: time, sequence);
    fields!(firn_archive_span: first, last, cause);
    conditions.extend(CONSTANTS.iter().map(|(name, value)| format!("{name} == {value}u")));
    conditions.extend(functions().iter().map(|(name, type_in_c)| has_type(name, type_in_c)));
    assert_eq!(refute(&conditions), "");
}

#[test]
fn a_wrong_declaration_is_noticed() {
    let wrong = function(&[c_int::in_c()], &[<*const firn_value>::in_c()]);
    assert!(refute(&[has_type("firn_value_size", &wrong)]).contains("firn_value_size"));
}

#[test]
fn every_function_and_constant_of_the_header_is_declared_or_listed_as_unused() {
    let header = std::fs::read_to_string(HEADER).unwrap();
    let declarations = header.lines().filter(|line| line.starts_with("FIRN_API"));
    let mut names: BTreeSet<&str> =
        declarations.filter_map(|line| line.split('(').next()?.rsplit(' ').next()).collect();
    assert!(names.contains("firn_open"));
    let before_values = header.split(" = ").filter_map(|before| before.rsplit(' ').next());
    names.extend(before_values.filter(|word| word.starts_with("FIRN_")));
    assert!(names.contains("FIRN_BUSY"));
    names.retain(|name| {
        functions().iter().all(|(declared, _)| declared != name)
            && CONSTANTS.iter().all(|(declared, _)| declared != name)
    });
    assert_eq!(Vec::from_iter(names), UNUSED);
}

#[test]
fn an_exception_aborts_before_it_unwinds_the_caller() {
    #[link(name = "stdc++")]
    unsafe extern "C" {}
    #[allow(non_snake_case)]
    mod cxx {
        guarded!(fn _ZSt17__throw_bad_allocv());
    }
    struct Witness;
    impl Drop for Witness {
        fn drop(&mut self) {
            eprintln!("unwound the caller");
        }
    }

    if std::env::var_os("FIRN_TEST_CHILD").is_some() {
        let _witness = Witness;
        // SAFETY: std::__throw_bad_alloc has no arguments and no preconditions.
        return unsafe { cxx::_ZSt17__throw_bad_allocv() };
    }
    let child = Command::new(std::env::current_exe().unwrap())
        .args(["an_exception_aborts", "--nocapture"])
        .envs([("FIRN_TEST_CHILD", "1"), ("RUST_BACKTRACE", "0")])
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&child.stderr);
    assert_eq!(child.status.signal(), Some(6), "{said}");
    assert!(said.contains("cannot unwind") && !said.contains("unwound the caller"), "{said}");
}
