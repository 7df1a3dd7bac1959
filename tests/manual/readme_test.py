# SPDX-License-Identifier: Apache-2.0
"""Runs the README's examples."""
import os
import re
import shlex
import subprocess

from pages import DOCS, Shell


def test_library_example_prints_what_its_comments_say(tmp_path):
    code, = re.findall(r"(?s)```cpp\n(.*?)```", (DOCS.parent / "README.md").read_text())
    header, = re.findall(r"<firn/\S+>", code)
    (tmp_path / "example.cc").write_text(
        f"#include {header}\n#include <iostream>\nint main() {{\n{code}}}\n")
    build = os.environ["FIRN_BUILD"]
    subprocess.run([os.environ["CXX"], *shlex.split(os.environ["CXXFLAGS"]), "-std=c++20", "-Wall",
                    "-Werror", f"-I{DOCS.parent}/include", "example.cc", f"-L{build}", "-lfirn",
                    f"-Wl,-rpath,{build}", "-o", "example"], cwd=tmp_path, check=True)
    printed = subprocess.check_output(["./example"], cwd=tmp_path, text=True)
    assert printed.split() == ", ".join(re.findall(r"// prints (.*)", code)).split(", ")


def test_get_prints_what_was_put(tmp_path):
    """The server has the arguments of `./dev run`."""
    with Shell(tmp_path) as shell:
        shell.run("firn serve --data run &>firn.log &\nuntil firn members; do kill -0 $!; done")
        output = shell.follow("../README.md", "Put and get, from a second terminal")
    assert output.endswith("Alice\n")
