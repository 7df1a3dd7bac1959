// SPDX-License-Identifier: Apache-2.0
//! Every row of the library's table of options can be set by its name.

use std::time::Duration;

use firn::{Archive, Database, ErrorKind, Moment, OptionValue, Options, Reader, Result};

use crate::failure;

const LIST: &str = include_str!("../../../../tests/compat/options.golden");

fn value_of(kind: &str, text: &str) -> OptionValue {
    match kind {
        "boolean" => (text == "true").into(),
        "unsigned" => text.parse::<u64>().unwrap().into(),
        "signed" => text.parse::<i32>().unwrap().into(),
        "real" => text.parse::<f64>().unwrap().into(),
        "duration" => Duration::from_millis(text.parse().unwrap()).into(),
        _ => text.into(),
    }
}

/// Returns the message of the failure to open a database, or an empty one.
fn objection(name: &str, value: impl Into<OptionValue>) -> String {
    let options = Options::new().in_memory(true).set(name, value);
    let folder = tempfile::tempdir().unwrap();
    let failure = Database::open_with(folder.path().join("db"), &options).err();
    failure.map_or(String::new(), |error| error.to_string())
}

#[test]
fn each_option_takes_values_of_its_type() {
    for line in LIST.split_once("----").unwrap().1.trim().lines() {
        let words = Vec::from_iter(line.split(' '));
        let (name, kind, allowed) = (words[0], words[1], &words[4..]);
        let valid = if kind == "enum" { allowed } else { &words[3..4] };
        for text in valid.iter().filter(|&&text| text != "-") {
            let said = objection(name, value_of(kind, text));
            if words[2].starts_with("archive") {
                assert!(said.contains(&format!("\"{name}\" has no effect")), "{name}: {said}");
            } else {
                assert_eq!(said, "");
            }
        }
        assert!(objection(name, f64::NAN).contains(&format!("\"{name}\" must be")), "{name}");
        if kind != "enum" && !allowed.is_empty() {
            // The message shows what the engine has received.
            let excess = allowed[1].parse::<f64>().unwrap() + 1000.0;
            let text =
                if kind == "string" { "\0".repeat(excess as usize) } else { excess.to_string() };
            let said = objection(name, value_of(kind, &text));
            assert!(said.contains(&format!("{name} is {excess}")), "{said}");
        }
    }
}

#[test]
fn a_mistake_fails_the_open() {
    assert!(objection("colour", 1).contains("\"colour\" is unknown"));
    assert!(objection("wal\0", true).contains("zero byte"));
    assert!(objection("level0_bytes_max", -1).contains("must be an integer from 0"));
    assert!(objection("level_ratio", 101.0).contains("level_ratio is 101,"));
}

#[test]
fn every_way_to_open_refuses_an_option_that_it_would_ignore() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let path = |name| folder.path().join(name);
    let archive = Archive::in_directory(path("archive"))?;
    let archived = Options::new().archive(&archive);
    Database::open_with(path("db"), &archived)?.close()?;
    let limited = Options::new().local_bytes_max(1 << 20);
    for options in [&limited, &archived.cache_directory(&path("cache"))] {
        let kinds = [
            failure(Database::open_with(path("new"), options)),
            failure(Reader::open_with(path("db"), options)),
            failure(archive.open_at(path("new"), Moment::Latest, options)),
            failure(archive.restore_with(path("new"), Moment::Latest, options)),
        ];
        assert_eq!(kinds, [ErrorKind::InvalidArgument; 4]);
    }
    assert_eq!(failure(Reader::open_archive(&archive, &limited)), ErrorKind::InvalidArgument);
    assert!(!path("new").exists());
    // As in the crate of 0.3.0.
    Database::open_with(path("new"), &Options::new().poll_interval(Duration::ZERO))?.close()
}

#[test]
fn debug_output_hides_strings() {
    assert!(format!("{:?}", Options::new().set("key", "secret")).contains("\"key\": <6 bytes>"));
}
