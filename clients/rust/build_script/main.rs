// SPDX-License-Identifier: Apache-2.0
//! Compiles the engine, or links the library in `FIRN_LIB_DIR`.

mod compile;
mod libraries;
mod sources;

use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

type Result<T = ()> = std::result::Result<T, String>;

const HAS_CLIENT: bool = cfg!(feature = "client");
const HAS_S3: bool = cfg!(feature = "s3");

fn main() {
    if let Err(message) = link() {
        println!("cargo::error={}", message.replace('\n', " "));
    }
}

fn link() -> Result {
    if variable("DOCS_RS").is_some() {
        return Ok(()); // Documentation and lints need no library.
    }
    if !["linux", "macos"].contains(&&*target("OS")) {
        return Err("Firn runs only on Linux and macOS".into());
    }
    let Some(folder) = variable("FIRN_LIB_DIR").map(PathBuf::from) else {
        compile::engine(&libraries::include_folders()?)?;
        return libraries::link();
    };
    let is_static = variable("FIRN_STATIC").is_some_and(|value| value != "0");
    println!("cargo::rustc-link-search=native={}", folder.display());
    if HAS_CLIENT {
        link_prebuilt(&folder, "firn_client", is_static)?;
    }
    if HAS_S3 {
        link_prebuilt(&folder, "firn_s3", is_static)?;
    }
    link_prebuilt(&folder, "firn", is_static)?;
    if is_static { libraries::link() } else { Ok(()) }
}

fn link_prebuilt(folder: &Path, name: &str, is_static: bool) -> Result {
    let shared = if target("OS") == "macos" { "dylib" } else { "so" };
    let (kind, extension) = if is_static { ("static", "a") } else { ("dylib", shared) };
    let library = folder.join(format!("lib{name}.{extension}"));
    if !library.is_absolute() || !library.exists() {
        return Err(format!(
            "cannot link {}: set FIRN_LIB_DIR to the absolute path of the folder that has this \
             file, or unset it to build the library",
            library.display()
        ));
    }
    if is_static {
        println!("cargo::rerun-if-changed={}", library.display());
    }
    println!("cargo::rustc-link-lib={kind}={name}");
    Ok(())
}

fn variable(name: &str) -> Option<OsString> {
    println!("cargo::rerun-if-env-changed={name}");
    env::var_os(name).filter(|value| !value.is_empty())
}

/// Returns a property of the target. `cfg!` would describe the host.
fn target(property: &str) -> String {
    env::var(format!("CARGO_CFG_TARGET_{property}")).unwrap_or_default()
}
