// SPDX-License-Identifier: Apache-2.0
//! The crate's tests, as one program because linking takes longer than running them.

mod archive;
mod closing;
#[cfg(feature = "client")]
mod cluster;
mod features;
mod locations;
mod misuse;
mod model;
mod options;
mod owned;
mod package;
mod released;
mod skipping;
mod tuple_keys;
mod watches;
mod write_options;

use std::time::Duration;

use firn::{Database, ErrorKind, Iter, MergeResult, Options, Result};

const MINUTE: Duration = Duration::from_mins(1);

fn in_memory(options: Options) -> Database {
    Database::open_with("test", &options.in_memory(true)).unwrap()
}

fn text(value: Result<Option<Vec<u8>>>) -> String {
    value.unwrap().map_or("none".into(), |value| String::from_utf8(value).unwrap())
}

fn listed<Source>(entries: Iter<'_, Source>) -> String {
    let pair = |(key, value): (Vec<u8>, Vec<u8>)| {
        format!("{}={}", key.escape_ascii(), value.escape_ascii())
    };
    Vec::from_iter(entries.map(Result::unwrap).map(pair)).join(" ")
}

#[track_caller]
fn failure<T>(result: Result<T>) -> ErrorKind {
    result.err().expect("the call succeeded").kind()
}

fn join(_key: &[u8], value: Option<&[u8]>, operand: &[u8]) -> MergeResult {
    Ok(value.map_or(operand.to_vec(), |value| [value, b",", operand].concat()))
}
