# SPDX-License-Identifier: Apache-2.0
"""Builds the manual's Rust project from the packaged crate, offline. The tests share that one build."""
import os
import re
import shutil
import subprocess

import pytest

import rows
import rust_project
from clone import ROOT, clean_clone
from rust_project import cargo
from shared_object import dynamic, shell_in

pytestmark = rust_project.needs_cargo

OTHER_CRATES = '\nlz4 = "1"\nzstd = { version = "0.14", default-features = false }'
OFFLINE = {**os.environ, **rust_project.sharing_objects(),
           "CARGO_NET_OFFLINE": "true", "CMAKE": "false", "PKG_CONFIG": "false"}


def succeed(*arguments, cwd, **options):
    done = cargo(*arguments, cwd=cwd, **options)
    assert done.returncode == 0, done.stderr
    return done.stdout


def engine_of(crate):
    return {path.relative_to(crate): path.read_bytes()
            for path in (crate / "engine").rglob("*") if path.is_file()}


@pytest.fixture(name="clone", scope="module")
def _clone(tmp_path_factory):
    return clean_clone(tmp_path_factory.mktemp("repository"))


@pytest.fixture(name="project", scope="module")
def _project(clone, tmp_path_factory):
    built, project = tmp_path_factory.mktemp("built"), tmp_path_factory.mktemp("project")
    succeed("package", "--no-verify", "--locked", f"--target-dir={built}", cwd=clone / "clients/rust")
    rust_project.create(project, rust_project.FROM_RELEASE + OTHER_CRATES)
    (project / "src/main.rs").write_text(f"{rust_project.PROGRAM}\nuse {{lz4 as _, zstd as _}};\n", "utf-8")
    unpack, = re.findall(r"(?m)^tar .*", rust_project.PAGE)
    subprocess.run(unpack.replace("/path/to/release", str(built / "package")).split(), cwd=project, check=True)
    (project / ".cargo").mkdir()
    (project / ".cargo/config.toml").write_text(succeed("vendor", cwd=project))
    (project / "examples").mkdir()
    shutil.copy(rows.PROGRAMS / "rows.rs", project / "examples")
    shutil.copy(ROOT / "tests/install/bundled_codecs.rs", project / "examples")
    return project


def test_a_vendored_git_dependency_has_the_same_engine(clone, project, tmp_path):
    rust_project.create(tmp_path, rust_project.FROM_GIT.replace("file:///path/to/firn", clone.as_uri()))
    succeed("vendor", cwd=tmp_path)
    packaged, = project.glob("firn-*")
    assert engine_of(tmp_path / "vendor/firn") == engine_of(packaged) != {}
    assert (tmp_path / "vendor/firn/LICENSE").read_text() == (ROOT / "LICENSE").read_text()


def test_a_missing_compiler_is_named_with_the_manuals_version(project):
    done = cargo("build", cwd=project, env={**OFFLINE, "CXX": "absent-c++"})
    compiler, = re.findall(r"GCC \d+ or later", rust_project.PAGE)
    assert done.returncode != 0
    assert f"cannot run the C++ compiler absent-c++: install {compiler}" in done.stderr


def test_missing_libraries_of_the_client_are_named_as_in_the_manual(project):
    done = cargo("build", "--features=firn/client", cwd=project,
                 env={**OFFLINE, "CXXFLAGS": "-nostdinc -I."})  # Hides protozero.
    packages, = re.findall(r"\| `client` \|.*`(pkg-config .*)`", rust_project.PAGE)
    assert done.returncode != 0 and f"run `apt-get install {packages}`" in done.stderr


def test_missing_packages_of_a_feature_are_named_as_in_the_manual(project):
    done = cargo("build", "--features=firn/s3", cwd=project, env=OFFLINE)
    packages, = re.findall(r"\| `s3` \|.*`(pkg-config .*)`", rust_project.PAGE)
    assert done.returncode != 0 and f"run `apt-get install {packages}`" in done.stderr


def test_a_folder_without_the_library_is_named(project, tmp_path):
    done = cargo("build", cwd=project, env={**OFFLINE, "FIRN_LIB_DIR": str(tmp_path)})
    assert done.returncode != 0 and f"cannot link {tmp_path}/libfirn.so" in done.stderr


def test_the_program_needs_no_library_of_firn_or_its_codecs(project):
    rust_project.check_output(project, env=OFFLINE)
    needed = dynamic(project / "target/debug/app", "NEEDED")
    assert not any(re.search("firn|lz4|zstd|xxhash", name) for name in needed)


def test_it_reads_what_a_release_wrote_beside_other_users_of_the_codecs(project, tmp_path):
    shutil.unpack_archive(ROOT / "tests/compat/engine-0.3.0.tar.xz", tmp_path)
    arguments = ("run", "--example=bundled_codecs", "--", tmp_path / "db", tmp_path / "archive")
    assert succeed(*arguments, cwd=project, env=OFFLINE) == "560\n"


def test_real_rows_are_stored_and_read(project):
    succeed("build", "--example=rows", cwd=project, env=OFFLINE)
    rows.check_stores_and_reads(shell_in(project), "target/debug/examples/rows", project)


def test_other_builds_can_link_its_static_library(project, tmp_path):
    library, = project.glob("target/debug/build/firn/*/out/libfirn.a")
    shutil.copy(library, tmp_path)
    prebuilt = {"FIRN_LIB_DIR": str(tmp_path), "FIRN_STATIC": "1", "CXX": "false"}
    rust_project.check_output(project, env={**OFFLINE, **prebuilt})
