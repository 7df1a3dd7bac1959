# SPDX-License-Identifier: Apache-2.0
"""Adds the crate by its git URL, and builds its feature `client` from source."""
import os

import install_page
import node_url
import rust_project
from clone import clean_clone
from shared_object import dynamic, run, shell_in

pytestmark = rust_project.needs_cargo

PROGRAM = """fn main() -> Result<(), firn::Error> {
    let db = firn::Database::open(std::env::args().nth(1).unwrap())?;
    db.put("user:1", "Alice")?;
    db.close()
}
"""


def test_a_program_writes_to_a_node_with_and_without_tls(tmp_path):
    source, project = clean_clone(tmp_path / "repository"), tmp_path / "app"
    run("cargo", "new", "--vcs=none", project)
    (project / "src/main.rs").write_text(PROGRAM, "utf-8")
    shell_in(project)(install_page.command("Rust", source.as_uri()))
    run("cargo", "build", "--features=firn/client", cwd=project,
        env={**os.environ, **rust_project.sharing_objects()})
    program = project / "target/debug/app"
    assert not any("firn" in name for name in dynamic(program, "NEEDED"))
    with node_url.expecting_put() as url:
        run(program, url)
    with node_url.expecting_put_with_tls(project) as url:
        run(program, url, cwd=project)
