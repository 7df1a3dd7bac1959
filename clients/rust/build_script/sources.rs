// SPDX-License-Identifier: Apache-2.0
//! Reads the engine's sources from its CMake files. `tests/api/package.rs` compares the result with
//! CMake's own.

use std::path::{Path, PathBuf};
use std::{fs, io};

/// The sources of one folder, which are compiled as one unit.
pub type Part = Vec<PathBuf>;

/// Returns the parts of libfirn.
pub fn of_engine(src: &Path) -> io::Result<Vec<Part>> {
    let commands = commands(src)?;
    let calls = commands.split("add_subdirectory(").skip(1);
    calls.filter_map(|call| call.split(')').next()).map(|name| part(&src.join(name))).collect()
}

/// Returns the parts of libfirn_client.
pub fn of_client(src: &Path) -> io::Result<Vec<Part>> {
    ["calls", "http2", "database"].iter().map(|name| part(&src.join("client").join(name))).collect()
}

/// Returns the parts of libfirn_s3.
pub fn of_s3(src: &Path) -> io::Result<Vec<Part>> {
    let binding = ["bindings/c/encryption.cc", "bindings/c/s3.cc"].map(|name| src.join(name));
    Ok(vec![part(&src.join("archive/s3"))?, part(&src.join("archive/encryption"))?, binding.into()])
}

/// Returns the sources that are named up to the end of `firn_part(…)`. Those of tests follow it.
fn part(folder: &Path) -> io::Result<Part> {
    let commands = commands(folder)?;
    let end = commands.find("firn_part(").and_then(|at| Some(at + commands[at..].find(')')?));
    let words = commands[..end.unwrap_or(0)].split([' ', '\n', '(', ')']);
    Ok(words.filter(|word| word.ends_with(".cc")).map(|name| folder.join(name)).collect())
}

/// Returns the folder's CMakeLists.txt without comments.
fn commands(folder: &Path) -> io::Result<String> {
    let text = fs::read_to_string(folder.join("CMakeLists.txt"))?;
    Ok(Vec::from_iter(text.lines().filter_map(|line| line.split('#').next())).join("\n"))
}
