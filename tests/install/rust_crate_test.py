# SPDX-License-Identifier: Apache-2.0
"""Builds the manual's Rust project, which fetches the current source tree by git URL."""
import os
import re
import shutil

import pytest

import rows
import rust_project
from clone import clean_clone
from rust_project import cargo
from shared_object import dynamic, shell_in

pytestmark = rust_project.needs_cargo


@pytest.fixture(name="project", scope="module")
def _project(tmp_path_factory):
    clone = clean_clone(tmp_path_factory.mktemp("repository"))
    project = tmp_path_factory.mktemp("project")
    rust_project.create(project, f'git = "{clone.as_uri()}"')
    if "on git_proxy_options" in cargo("fetch", cwd=project).stderr:
        # Debian's cargo-web cannot fetch any git dependency. The page says what to do.
        project = tmp_path_factory.mktemp("project")
        rust_project.create(project, f'path = "{clone}/clients/rust"')
    return project


def test_the_dependency_is_a_git_url(project):
    if "git = " not in (project / "Cargo.toml").read_text():
        pytest.skip("Debian's cargo-web cannot fetch any git dependency: use rustup")
    assert 'source = "git+file://' in (project / "Cargo.lock").read_text()


def test_missing_packages_are_named_with_the_manuals_command(project, tmp_path):
    done = cargo("build", cwd=project, env={**os.environ, "PKG_CONFIG_LIBDIR": str(tmp_path)})
    packages, = re.findall(r"sudo (apt-get install g\+\+.*)", rust_project.PAGE)
    assert done.returncode != 0
    assert f"cannot find liblz4, libzstd, libxxhash: on Debian, run `{packages}`" in done.stderr


def test_a_folder_without_the_library_is_named(project, tmp_path):
    done = cargo("build", cwd=project, env={**os.environ, "FIRN_LIB_DIR": str(tmp_path)})
    assert done.returncode != 0 and f"cannot link {tmp_path}/libfirn.so" in done.stderr


def test_a_debug_build_has_an_optimised_static_library_that_others_can_link(project):
    rust_project.check_output(project)
    assert not any("firn" in name for name in dynamic(project / "target/debug/app", "NEEDED"))
    build, = project.glob("target/debug/build/firn-*/out/build")
    commands = (build / "compile_commands.json").read_text()
    assert re.search(r" -O[23] .*src/db/", commands) and "src/server" not in commands
    assert list(build.rglob("*.so")) == []

    prebuilt = {"FIRN_LIB_DIR": str(build), "FIRN_STATIC": "1", "CMAKE": "false",
                "CARGO_TARGET_DIR": str(project / "other")}
    rust_project.check_output(project, env={**os.environ, **prebuilt})


def test_real_rows_are_stored_and_read(project):
    (project / "examples").mkdir()
    shutil.copy(rows.PROGRAMS / "rows.rs", project / "examples")
    rows.check_stores_and_reads(shell_in(project), "cargo run --quiet --example rows --", project)
