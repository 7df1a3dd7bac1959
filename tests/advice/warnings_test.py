# SPDX-License-Identifier: Apache-2.0
"""Compares docs/reference/warnings.md with the source, and with the texts that tests contain.

It finds a command's new warning if the statement that prints it has its text, and a new code of
Node.js. In the library and in Python, it finds each statement that issues a warning, and each text
in a function that has "Warn" in its name."""
import ast
import re
import subprocess

import pytest

from finding import CHARACTER, COMMENT, NO_PRODUCT, QUOTED, ROOT

PAGE = (ROOT / "docs/reference/warnings.md").read_text()
ROWS = re.findall(r"(?m)^\| [^|]+ \| `([^`]+)` \| ([^|]+) \|$", PAGE)
PHRASES = sorted({phrase for phrase, _ in ROWS})
# These are printed like warnings, but come with a failing exit code.
FAILURES = ("no backup was made", "the output is truncated", "operations were applied, up to line",
            "only the flush has failed", "not every member is known", "the undo is incomplete",
            "to go on, start a watch", "--skip-unfit leaves such keys out", "this address serves etcd's API",
            "an election needs a quorum", "a read can miss a write", "cannot write to standard output",
            "deleted keys may reappear")
# These say what a command does or has done.
REPORTS = ("progress is unavailable", "reading the state of", "to repeat this undo", "no key had this prefix",
           "root can log in only", "watching from revision", "resumed from revision", "so no more changes follow",
           "seconds after they were written", "has been dropped, so the undo")
# A statement that warns with a text of its own, and does not merely pass one on.
WARNING = re.compile(rf'(?:\b(?:WarnOrStop|[Ww]arn|PrintWarning|warnings\.push_back)\(|(?="(?:firn [a-z ]+: )?warning: ))'
                     rf'(?:{QUOTED}|[^;"])*;')
OWN_TEXT = re.compile(r'"[^"]*(?:[a-z]+ ){3}')
# The rest of src is the library. A node's warnings are its problems.
COMMANDS_AND_NODE = tuple(f"src/{name}/" for name in ("cli", "cluster", "etcd", "peer", "raft", "replica", "server"))
# Python's warnings, the events that the commands and packages show as warnings, and lines of a log.
ISSUES = re.compile(r'\b(?:Warn|warn|warn_explicit|PyErr_\w*Warn\w*)\(|kWarningPrefix|= Event::Kind::kMirror|\bwarning: '
                    r"|\blog(?:ger|ging)?\.warning\(")
# These issue a text that is written elsewhere. Each may occur once, so that a second use is new.
PASSED_ON = {
    "clients/python/extension/gil.h": ("void Warn(const char* text)", "PyErr_WarnEx(PyExc_RuntimeWarning, text, 1)"),
    "clients/python/extension/database.cc": ("Warn(plaintext->c_str())", "Warn(warning->c_str())"),
    "clients/python/extension/database.h": ("Warn(text->c_str())",),
    "clients/python/extension/transaction_warnings.h": ("Warn(text.c_str())",),
    "clients/python/firn/aio/_database.py": ("warnings.warn(warning, RuntimeWarning, stacklevel=2)",),
    "clients/mirror_warnings.h": ("== Event::Kind::kMirror",),
    "src/archive/cold/archived_tables.cc": ('", and its disk has "',),
    "src/db/primary_engine.cc": ("std::string(kWarningPrefix) + *warning",),
    "src/db/tree/event_log.h": ('kWarningPrefix = "warning: "',),
}
# The body of a function that writes such a text.
WRITER = re.compile(r"(?ms)^( *)\w[^\n(=]*\b(?:\w*Warn\w*|CheckDatabaseLocation|DescribeLargeTails|DescribeExcessInOutage)"
                    r"\([^;{]*\{\n(.*?)^\1\}")
STATEMENT = re.compile(rf'(?:{QUOTED}|[^;"])+')


def sources(*patterns):
    """Maps each file to its text. Adjacent literals are joined, except in Python."""
    names = subprocess.check_output(["git", "ls-files", "--cached", "--others", "--exclude-standard", *patterns],
                                    cwd=ROOT, text=True).split()
    texts = {name: (ROOT / name).read_text("utf-8") for name in names if (ROOT / name).is_file()}
    return {name: text if name.endswith(".py") else re.sub(r'"\s+"', "", text) for name, text in texts.items()}


CODE = sources(*(f"{folder}/*.{suffix}" for folder in ("src", "clients", "tests") for suffix in ("cc", "h", "js", "py", "golden")))
PRODUCT = {name: text for name, text in CODE.items() if not name.startswith("tests/") and not NO_PRODUCT.search(name)}


def without_comments(code):
    return re.sub(rf"({QUOTED})|{CHARACTER}|{COMMENT}", r"\1", code, flags=re.DOTALL)


def unlisted(statements):
    return [found for found in statements if not any(phrase in found for phrase in (*PHRASES, *FAILURES, *REPORTS))]


def unlisted_warnings(code):
    return unlisted(filter(OWN_TEXT.search, WARNING.findall(without_comments(code))))


def unlisted_library_warnings(name, code):
    for passed_on in PASSED_ON.get(name, ()):
        assert passed_on in code, name
        code = code.replace(passed_on, "print()", 1)
    if name.endswith(".py"):
        calls = (ast.unparse(node) for node in ast.walk(ast.parse(code)) if isinstance(node, ast.Call))
        return unlisted(filter(ISSUES.search, calls))
    code = without_comments(code)
    texts = [found for _, body in WRITER.findall(code) for found in STATEMENT.findall(body)
             if OWN_TEXT.search(found) and not re.search(r"return Error\{|\.context \+=", found)]
    return unlisted([*filter(ISSUES.search, STATEMENT.findall(code)), *texts])


def test_every_warning_of_a_command_is_listed():
    found = {name: unlisted_warnings(text) for name, text in PRODUCT.items()
             if name.startswith(("src/cli/", "src/replica/restore/"))}
    assert len(found) > 100 and {name: texts for name, texts in found.items() if texts} == {}


@pytest.mark.parametrize("code", ['strict.WarnOrStop(name + " may lack some writes; go on");',
                                  'context.Warn("warning: the result may be wrong");',
                                  'context.Warn("the result may be wrong");'])
def test_a_new_warning_is_found(code):
    assert unlisted_warnings(code)


def test_every_warning_of_the_library_and_of_python_is_listed():
    found = {name: unlisted_library_warnings(name, text) for name, text in PRODUCT.items()
             if not name.startswith((*COMMANDS_AND_NODE, "clients/node/"))}
    assert PASSED_ON.keys() - found.keys() == set()
    assert [(name, text) for name, texts in found.items() for text in texts] == []


@pytest.mark.parametrize("name, code", [
    ("clients/python/firn/client.py", "warnings.warn(text, RuntimeWarning)"),
    ("clients/python/firn/aio/_database.py", "warnings.warn(warning, RuntimeWarning, stacklevel=2)"),
    ("clients/python/extension/changes.cc", 'Warn("lost");'),
    ("clients/python/extension/changes.cc", "PyErr_WarnFormat(PyExc_RuntimeWarning, 1, kText);"),
    ("src/db/open.cc", "events.Report({.text = std::string(kWarningPrefix) + text});"),
    ("src/db/remote/mirror_keeper.cc", "on_event_({.kind = Event::Kind::kMirror, .text = text});"),
    ("src/client/client.cc", 'std::fputs("firn: warning: it may be lost", stderr);'),
    ("src/db/backup.cc", 'std::string WarningForLink() {\n  return "the copy may lack writes";\n}')])
def test_a_new_warning_of_the_library_or_of_python_is_found(name, code):
    assert len(unlisted_library_warnings(name, f"{PRODUCT[name]}\n{code}\n")) == 1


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
