# SPDX-License-Identifier: Apache-2.0
"""Golden tests of tidy.py on small planted trees.

A case of testdata/*.golden is a tree, "----", and the findings; a blank line ends it. "tidy RULE"
opens it and asks for the findings of one rule, "tidy" for all. "== PATH" opens a file.
GOLDEN_REWRITE=1 in the environment rewrites the findings: review them.
"""
import os
import pathlib
import subprocess
import tempfile

import pytest

import tidy

HERE = pathlib.Path(__file__).resolve().parent
GOLDEN_FILES = sorted((HERE / "testdata").glob("*.golden"))


def plant(root, lines):
    files, content = {}, []
    for line in lines:
        if line.startswith("== "):
            content = files.setdefault(line[3:], [])
        else:
            content.append(line)
    for path, text in files.items():
        place = root / path
        place.parent.mkdir(parents=True, exist_ok=True)
        place.write_text("\n".join(text) + "\n", encoding="utf-8")
    subprocess.run(["git", "init", "-q", root], check=True)


def findings(command, lines):
    rule = command.removeprefix("tidy").strip()
    with tempfile.TemporaryDirectory() as root:
        plant(pathlib.Path(root), lines)
        found = [f"{path}:{line}: {name}: {message}"
                 for path, line, name, message in tidy.check(root) if rule in ("", name)]
    return found or ["clean"]


@pytest.mark.parametrize("path", GOLDEN_FILES, ids=lambda path: path.name)
def test_each_rule_finds_what_it_should_and_no_more(path):
    """Runs every case and compares, or rewrites, the whole file."""
    before = path.read_text(encoding="utf-8")
    after, cases = [], 0
    for paragraph in before.rstrip("\n").split("\n\n"):
        lines = paragraph.split("\n")
        start = next((i for i, line in enumerate(lines) if not line.startswith("#")), None)
        if start is None:
            after.append(paragraph)
            continue
        cut = lines.index("----")
        came = findings(lines[start], lines[start + 1:cut])
        after.append("\n".join(lines[:cut + 1] + came))
        cases += 1
    text = "\n\n".join(after) + "\n"
    if os.environ.get("GOLDEN_REWRITE") == "1":
        path.write_text(text, encoding="utf-8")
    assert before == text, path.name
    assert cases > 0


def test_no_rule_is_without_a_case():
    source = (HERE / "tidy.py").read_text(encoding="utf-8")
    rules = set(tidy.re.findall(r'report\(path, [^"]*"([a-z-]+)"', source))
    golden = "".join(path.read_text(encoding="utf-8") for path in GOLDEN_FILES)
    assert len(rules) > 5
    assert {rule for rule in rules if f": {rule}: " not in golden} == set()
