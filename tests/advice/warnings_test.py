# SPDX-License-Identifier: Apache-2.0
"""Compares docs/reference/warnings.md with the source, and with the texts that tests contain.

It finds a command's new warning if the statement that prints it has its text, and a new code of
Node.js. It finds no new warning of Python or of the engine."""
import re
import subprocess

import pytest

from finding import COMMENT, NO_PRODUCT, QUOTED, ROOT

PAGE = (ROOT / "docs/reference/warnings.md").read_text()
ROWS = re.findall(r"(?m)^\| [^|]+ \| `([^`]+)` \| ([^|]+) \|$", PAGE)
PHRASES = sorted({phrase for phrase, _ in ROWS})
# These are printed like warnings, but come with a failing exit code.
FAILURES = ("no backup was made", "the output is truncated", "operations were applied, up to line",
            "only the flush has failed", "not every member is known", "the undo is incomplete",
            "to go on, start a watch", "--skip-unfit leaves such keys out", "this address serves etcd's API",
            "an election needs a quorum", "a read can miss a write", "cannot write to standard output")
# These say what a command does or has done.
REPORTS = ("progress is unavailable", "reading the state of", "to repeat this undo", "no key had this prefix",
           "root can log in only", "watching from revision", "resumed from revision", "so no more changes follow",
           "seconds after they were written", "has been dropped, so the undo")
# A statement that warns with a text of its own, and does not merely pass one on.
WARNING = re.compile(rf'(?:\b(?:WarnOrStop|[Ww]arn|PrintWarning|warnings\.push_back)\(|(?="(?:firn [a-z ]+: )?warning: ))'
                     rf'(?:{QUOTED}|[^;"])*;')
OWN_TEXT = re.compile(r'"[^"]*(?:[a-z]+ ){3}')


def sources(*patterns):
    """Maps each file to its text, with adjacent literals joined."""
    names = subprocess.check_output(["git", "ls-files", "--cached", "--others", "--exclude-standard", *patterns],
                                    cwd=ROOT, text=True).split()
    return {name: re.sub(r'"\s+"', "", (ROOT / name).read_text("utf-8")) for name in names if (ROOT / name).is_file()}


CODE = sources(*(f"{folder}/*.{suffix}" for folder in ("src", "clients", "tests") for suffix in ("cc", "h", "js", "py", "golden")))
PRODUCT = {name: text for name, text in CODE.items() if not name.startswith("tests/") and not NO_PRODUCT.search(name)}


def unlisted_warnings(code):
    without_comments = re.sub(rf"({QUOTED})|{COMMENT}", r"\1", code, flags=re.DOTALL)
    return [found for found in WARNING.findall(without_comments)
            if OWN_TEXT.search(found) and not any(phrase in found for phrase in (*PHRASES, *FAILURES, *REPORTS))]


def test_every_warning_of_a_command_is_listed():
    found = {name: unlisted_warnings(text) for name, text in PRODUCT.items()
             if name.startswith(("src/cli/", "src/replica/restore/"))}
    assert len(found) > 100 and {name: texts for name, texts in found.items() if texts} == {}


@pytest.mark.parametrize("code", ['strict.WarnOrStop(name + " may lack some writes; go on");',
                                  'context.Warn("warning: the result may be wrong");',
                                  'context.Warn("the result may be wrong");'])
def test_a_new_warning_is_found(code):
    assert unlisted_warnings(code)


def test_every_warning_code_of_nodejs_is_listed():
    calls = "".join(lines for name, text in PRODUCT.items() if name.startswith("clients/node/")
                    for lines in re.findall(r"(?:.*\n)?.*(?:emitWarning|warnOrThrow).*", text))
    listed = re.findall(r"(?m)^\| `(FIRN_\w+)`", PAGE)
    assert set(re.findall(r"""['"](FIRN_[A-Z_]+)['"]""", calls)) == set(listed)


def test_every_listed_warning_has_a_reason_a_source_and_a_test():
    assert len(ROWS) == PAGE.count("\n| ") - PAGE.count("\n|---") > 0
    assert all(reason.endswith(".") for _, reason in ROWS)
    tests = [text for name, text in CODE.items() if name not in PRODUCT]
    assert [phrase for phrase in PHRASES if not any(phrase in text for text in PRODUCT.values())] == []
    assert [phrase for phrase in PHRASES if not any(phrase in text for text in tests)] == []
