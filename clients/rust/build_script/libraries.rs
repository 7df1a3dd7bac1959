// SPDX-License-Identifier: Apache-2.0
//! Finds and links what the engine depends on.

use std::env;
use std::path::PathBuf;

use crate::{HAS_CLIENT, HAS_S3, Result, compile, target, variable};

const IS_BUNDLED: bool = cfg!(feature = "bundled");

/// A library of the system.
struct Library {
    name: &'static str, // For pkg-config, or a header if the library has no entry there.
    oldest: &'static str,
    debian: &'static str,
}

const CODECS: &[Library] = &[
    Library { name: "liblz4", oldest: "0", debian: "liblz4-dev" },
    Library { name: "libzstd", oldest: "0", debian: "libzstd-dev" },
];
const CLIENT: &[Library] = &[
    Library { name: "libnghttp2", oldest: "0", debian: "libnghttp2-dev" },
    Library { name: "openssl", oldest: "1.1.1", debian: "libssl-dev" },
];
const CLIENT_HEADERS: &[Library] =
    &[Library { name: "protozero/pbf_reader.hpp", oldest: "0", debian: "libprotozero-dev" }];
const S3: &[Library] = &[
    Library { name: "libcurl", oldest: "7.88", debian: "libcurl4-openssl-dev" },
    Library { name: "expat", oldest: "0", debian: "libexpat1-dev" },
    Library { name: "libcrypto", oldest: "1.1.1", debian: "libssl-dev" },
];
const S3_HEADERS: &[Library] =
    &[Library { name: "nlohmann_json", oldest: "0", debian: "nlohmann-json3-dev" }];

/// Returns the folders with the headers that the engine includes.
pub fn include_folders() -> Result<Vec<PathBuf>> {
    let headers = enabled([(HAS_CLIENT, CLIENT_HEADERS), (HAS_S3, S3_HEADERS)]);
    let mut folders = probe(linked().chain(headers), false)?;
    for name in ["DEP_LZ4_INCLUDE", "DEP_ZSTD_INCLUDE"] {
        let list = env::var(name).unwrap_or_default();
        folders.extend(list.split_terminator(';').map(PathBuf::from));
    }
    Ok(folders)
}

/// Links what a static engine needs, besides the bundled codecs.
pub fn link() -> Result {
    probe(linked(), true)?;
    if target("OS") == "macos" && (HAS_CLIENT || HAS_S3) {
        println!("cargo::rustc-link-lib=dylib=iconv");
    }
    let default = if target("OS") == "macos" { "c++" } else { "stdc++" };
    let runtime = variable("CXXSTDLIB").unwrap_or(default.into());
    // Such as musl's programs. With -bundle the linker finds the file, and not rustc.
    let is_static = target("FEATURE").split(',').any(|feature| feature == "crt-static");
    let kind = if is_static { "static:-bundle" } else { "dylib" };
    println!("cargo::rustc-link-lib={kind}={}", runtime.to_string_lossy());
    Ok(())
}

fn linked() -> impl Iterator<Item = &'static Library> {
    enabled([(!IS_BUNDLED, CODECS), (HAS_CLIENT, CLIENT), (HAS_S3, S3)])
}

fn enabled<const N: usize>(
    groups: [(bool, &'static [Library]); N],
) -> impl Iterator<Item = &'static Library> {
    groups.into_iter().filter(|(is_enabled, _)| *is_enabled).flat_map(|(_, libraries)| libraries)
}

/// Returns the libraries' include folders, or names all that are missing.
fn probe(libraries: impl Iterator<Item = &'static Library>, links: bool) -> Result<Vec<PathBuf>> {
    let (mut folders, mut names, mut packages) = (Vec::new(), Vec::new(), Vec::new());
    for library in libraries {
        match find(library, links) {
            Some(found) => folders.extend(found),
            None => {
                names.push(match library.oldest {
                    "0" => library.name.into(),
                    oldest => format!("{} {oldest} or later", library.name),
                });
                if !packages.contains(&library.debian) {
                    packages.push(library.debian);
                }
            }
        }
    }
    if names.is_empty() {
        return Ok(folders);
    }
    let (names, packages) = (names.join(", "), packages.join(" "));
    Err(format!("cannot find {names}: on Debian, run `apt-get install pkg-config {packages}`"))
}

fn find(library: &Library, links: bool) -> Option<Vec<PathBuf>> {
    if library.name.ends_with(".hpp") {
        return (!compile::lacks_header(library.name)).then(Vec::new);
    }
    // Naming the system's folders would put them before those of other crates.
    let found = pkg_config::Config::new()
        .cargo_metadata(links)
        .print_system_libs(false)
        .print_system_cflags(false)
        .atleast_version(library.oldest)
        .probe(library.name);
    Some(found.ok()?.include_paths)
}
