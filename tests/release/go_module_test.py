# SPDX-License-Identifier: Apache-2.0
"""The Go module runs the manual's program against the release's server."""
from go_project import check_page, go_project
from pages import sections
from released import RELEASE


def test_it_installs_without_protoc_or_a_c_compiler(tmp_path):
    (tmp_path / "release").symlink_to(RELEASE)
    with go_project(tmp_path) as project:
        project.run(sections("install.md")["Go"])
        check_page(project)
