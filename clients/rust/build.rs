// SPDX-License-Identifier: Apache-2.0
//! Builds libfirn from the surrounding repository, or links the one in `FIRN_LIB_DIR`.

use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

const PACKAGES: &str = "g++ cmake make pkg-config liblz4-dev libzstd-dev libxxhash-dev";

fn main() {
    if let Err(message) = link() {
        println!("cargo::error={message}");
    }
}

fn link() -> Result<(), String> {
    if variable("DOCS_RS").is_some() {
        return Ok(()); // Documentation and lints need no library.
    }
    if variable("CARGO_CFG_TARGET_OS").is_none_or(|system| system != "linux") {
        return Err("Firn runs only on Linux".into());
    }
    let Some(folder) = variable("FIRN_LIB_DIR").map(PathBuf::from) else {
        return link_static(&build()?);
    };
    let is_static = variable("FIRN_STATIC").is_some_and(|value| value != "0");
    let library = folder.join(if is_static { "libfirn.a" } else { "libfirn.so" });
    if !library.is_absolute() || !library.exists() {
        return Err(format!(
            "cannot link {}: set FIRN_LIB_DIR to the absolute path of the folder that has this \
             file, or unset it to build the library",
            library.display()
        ));
    }
    if is_static {
        println!("cargo::rerun-if-changed={}", library.display());
        return link_static(&folder);
    }
    println!("cargo::rustc-link-search=native={}", folder.display());
    println!("cargo::rustc-link-lib=dylib=firn");
    Ok(())
}

fn variable(name: &str) -> Option<OsString> {
    println!("cargo::rerun-if-env-changed={name}");
    env::var_os(name).filter(|value| !value.is_empty())
}

fn link_static(folder: &Path) -> Result<(), String> {
    println!("cargo::rustc-link-search=native={}", folder.display());
    println!("cargo::rustc-link-lib=static=firn");
    for codec in ["liblz4", "libzstd"] {
        // Naming the system's folders would put them before those of other crates.
        pkg_config::Config::new()
            .print_system_libs(false)
            .probe(codec)
            .map_err(|_| missing(&[codec]))?;
    }
    println!("cargo::rustc-link-lib=dylib=stdc++");
    Ok(())
}

/// Returns the folder that has libfirn.a.
fn build() -> Result<PathBuf, String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    if !root.join("include/firn/c.h").exists() {
        return Err("this copy of the crate lacks Firn's C++ sources: depend on the git \
                    repository, or set FIRN_LIB_DIR to the folder of an installed libfirn"
            .into());
    }
    check_packages()?;
    for source in ["CMakeLists.txt", "cmake", "include", "src"] {
        println!("cargo::rerun-if-changed={}", root.join(source).display());
    }
    let output = cmake::Config::new(root)
        .profile("Release") // Also for a debug build of the program.
        .define("FIRN_SERVER", "OFF")
        .define("FIRN_TESTS", "OFF")
        .define("FIRN_S3", "OFF")
        .define("CMAKE_INTERPROCEDURAL_OPTIMIZATION", "ON")
        .build_target("firn")
        .build();
    Ok(output.join("build"))
}

/// Names everything that is missing at once, which CMake does not.
fn check_packages() -> Result<(), String> {
    let mut absent = Vec::new();
    for (program, chosen_by) in [
        ("c++", "CXX"),
        ("cmake", "CMAKE"),
        ("make", "CMAKE_GENERATOR"),
        ("pkg-config", "PKG_CONFIG"),
    ] {
        if variable(chosen_by).is_none() && Command::new(program).arg("--version").output().is_err()
        {
            absent.push(program);
        }
    }
    if !absent.contains(&"pkg-config") {
        absent.extend(["liblz4", "libzstd", "libxxhash"].into_iter().filter(|library| {
            pkg_config::Config::new()
                .cargo_metadata(false)
                .env_metadata(false)
                .probe(library)
                .is_err()
        }));
    }
    if absent.is_empty() { Ok(()) } else { Err(missing(&absent)) }
}

fn missing(names: &[&str]) -> String {
    format!("cannot find {}: on Debian, run `apt-get install {PACKAGES}`", names.join(", "))
}
