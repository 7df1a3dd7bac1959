// SPDX-License-Identifier: Apache-2.0
//! Compiles the engine like CMake's release build: one unit for each folder, and with GCC, link-time
//! optimisation (LTO).

use std::path::{Path, PathBuf};
use std::{env, fs};

use crate::sources::{self, Part};
use crate::{HAS_CLIENT, HAS_S3, Result};

pub fn engine(include_folders: &[PathBuf]) -> Result {
    let root = cargo_folder("CARGO_MANIFEST_DIR").join("engine");
    let src = root.join("src");
    let unreadable = |error| {
        format!(
            "cannot read the engine's sources in {}: {error}. Keep the symbolic links of Firn's \
             repository, or use the crate of a release",
            root.display()
        )
    };
    let parts = sources::of_engine(&src).map_err(unreadable)?;
    println!("cargo::rerun-if-changed={}", root.display());

    let mut build = cc::Build::new();
    // Also for a debug build of the program.
    build.cpp(true).opt_level(3).debug(false).warnings(false).cpp_link_stdlib(None);
    let compiler = build.try_get_compiler().map_err(|error| error.to_string())?;
    if compiler.to_command().arg("--version").output().is_err() {
        return Err(format!(
            "cannot run the C++ compiler {}: install GCC 16 or later, or set CXX",
            compiler.path().display()
        ));
    }
    build.includes([&src, &root.join("include"), &root]).includes(include_folders);
    build.define("NDEBUG", None);
    build.define("FIRN_VERSION", concat!('"', env!("CARGO_PKG_VERSION"), '"'));

    let mut objects = compile(&build, &root, "engine", &parts, compiler.is_like_gnu())?;
    if compiler.is_like_gnu() {
        objects = vec![optimize_whole(&compiler, &objects)?];
    }
    if HAS_CLIENT {
        let parts = sources::of_client(&src).map_err(unreadable)?;
        objects.extend(compile(&build, &root, "client", &parts, false)?);
    }
    if HAS_S3 {
        let parts = sources::of_s3(&src).map_err(unreadable)?;
        objects.extend(compile(&build, &root, "s3", &parts, false)?);
    }
    build.objects(objects).try_compile("firn").map_err(|error| error.to_string())
}

/// Returns whether the compiler runs, and does not find the header.
pub fn lacks_header(header: &str) -> bool {
    let unit = cargo_folder("OUT_DIR").join("probe.cc");
    let source = format!("#if !__has_include(<{header}>)\nheader_is_missing\n#endif\n");
    let expand = |()| cc::Build::new().cpp(true).file(&unit).try_expand().ok();
    let expanded = fs::write(&unit, source).ok().and_then(expand).unwrap_or_default();
    String::from_utf8_lossy(&expanded).contains("header_is_missing")
}

fn compile(
    build: &cc::Build,
    root: &Path,
    name: &str,
    parts: &[Part],
    uses_lto: bool,
) -> Result<Vec<PathBuf>> {
    let mut build = build.clone();
    build.flag("-std=c++23"); // In CMake's order, so that a compiler cache has the objects of both.
    if uses_lto {
        build.flag("-flto=auto").flag("-fno-fat-lto-objects");
    }
    build.flag("-fvisibility=hidden").flag("-fvisibility-inlines-hidden");
    build.flag(format!("-fmacro-prefix-map={}/=", root.display()));
    for (index, part) in parts.iter().enumerate() {
        let unit = cargo_folder("OUT_DIR").join(format!("{name}_{index}.cc"));
        let lines = part.iter().map(|source| format!("#include \"{}\"\n", source.display()));
        fs::write(&unit, String::from_iter(lines))
            .map_err(|error| format!("cannot write {}: {error}", unit.display()))?;
        build.file(unit);
    }
    build.try_compile_intermediates().map_err(|error| {
        format!("cannot compile the engine, which needs a C++23 compiler such as GCC 16: {error}")
    })
}

/// Turns GCC's bytecode into one object of machine code, which any linker can use. The flags are
/// those of cmake/optimize_whole.sh.
fn optimize_whole(compiler: &cc::Tool, objects: &[PathBuf]) -> Result<PathBuf> {
    let whole = cargo_folder("OUT_DIR").join("firn.o");
    let mut command = compiler.to_command();
    command.args(objects).args(["-r", "-nostdlib", "-flto=auto", "-flto-partition=one"]);
    command.args(["-flinker-output=nolto-rel", "-o"]).arg(&whole);
    match command.status() {
        Ok(status) if status.success() => Ok(whole),
        Ok(status) => Err(format!("cannot optimise the engine: {status} from {command:?}")),
        Err(error) => Err(format!("cannot run {command:?}: {error}")),
    }
}

fn cargo_folder(variable: &str) -> PathBuf {
    env::var_os(variable).expect("cargo sets the variable").into()
}
