// SPDX-License-Identifier: Apache-2.0
//! The crate compiles the sources that CMake compiles, and holds them.

#[path = "../../build_script/sources.rs"]
mod sources;

use std::path::Path;
use std::process::Command;

const CRATE: &str = env!("CARGO_MANIFEST_DIR");

/// Returns each part as a line of paths within src.
fn lines_of(library: fn(&Path) -> std::io::Result<Vec<sources::Part>>) -> Vec<String> {
    let src = Path::new(CRATE).join("engine/src");
    let parts = library(&src).unwrap();
    let name = |path: &Path| path.strip_prefix(&src).unwrap().display().to_string();
    Vec::from_iter(parts.iter().map(|part| Vec::from_iter(part.iter().map(|p| name(p))).join(" ")))
}

#[test]
fn the_build_script_finds_the_sources_of_cmake() {
    let Some(list) = std::env::var_os("FIRN_SOURCE_LIST") else { return }; // CTest sets it.
    let parts = [sources::of_engine, sources::of_s3].map(lines_of).concat();
    let expected = std::fs::read_to_string(&list).unwrap();
    let expected = Vec::from_iter(expected.lines());
    for part in &expected {
        assert!(parts.iter().any(|found| found == part), "it misses or changes {part}");
    }
    assert_eq!(parts.len(), expected.len() + if cfg!(feature = "s3") { 0 } else { 3 });
    if cfg!(feature = "client") {
        let expected =
            std::fs::read_to_string(Path::new(&list).with_file_name("client_sources.txt"));
        assert_eq!(lines_of(sources::of_client), Vec::from_iter(expected.unwrap().lines()));
    }
}

#[test]
fn the_package_holds_the_sources_and_no_tests() {
    let mut cargo = Command::new(env!("CARGO"));
    let output = cargo.args(["package", "--list", "--allow-dirty"]).current_dir(CRATE).output();
    let listed = String::from_utf8(output.unwrap().stdout).unwrap();
    let files = Vec::from_iter(listed.lines().filter_map(|line| line.strip_prefix("engine/src/")));
    let parts = [sources::of_engine, sources::of_client, sources::of_s3].map(lines_of).concat();
    for source in parts.join(" ").split(' ') {
        assert!(files.contains(&source), "add the folder of {source} to `include` in Cargo.toml");
    }
    let is_test = |file: &&&str| file.contains("_test") || file.contains("/test");
    assert_eq!(files.iter().find(is_test), None);
}
