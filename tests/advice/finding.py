# SPDX-License-Identifier: Apache-2.0
"""Finds the advice that Firn gives: hints in the sources, examples in --help, and runbooks.

Each piece has a name that a change of wording leaves alone:

    a hint       src/db/open.cc: firn repair             a file, and a command or flag in its messages
    an example   firn put user:1 Alice                   the command line
    a runbook    docs/server/backup.md: Copy a prefix    a page, and the heading above its commands"""
import ast
import functools
import pathlib
import re
from collections.abc import Iterator

import command_line
from pages import DOCS, HEADING_OR_BLOCK
from program import PROGRAM

ROOT = DOCS.parent
COMMENT = r"//[^\n]*|/\*.*?\*/"
CHARACTER = r"(?<!\w)'(?:\\.[^']*|[^'\\])'"
QUOTED = r'"(?:\\.|[^"\\\n])*"'
RAW = r'R"(?P<tag>\w*)\((?P<raw>.*?)\)(?P=tag)"'
C_TOKEN = re.compile(rf"{COMMENT}|{RAW}|{CHARACTER}|(?P<joined>(?:{QUOTED}\s*)+)", re.DOTALL)
JAVASCRIPT_TOKEN = re.compile(rf"{COMMENT}|({QUOTED}|'(?:\\.|[^'\\\n])*'|`[^`]*`)", re.DOTALL)
NO_PRODUCT = re.compile(
    r"/(tests?|testdata|node_modules|target|build|page)/|[_-]test(ing)?\.|/tests\.")
FOR_DEVELOPERS = "docs/internals/"
FLAG = r"(?<![\w-])--[a-z][a-z0-9-]*[a-z0-9](?![\w-])"


@functools.cache
def verbs() -> list[command_line.Verb]:
    return [verb for verb in command_line.read_program([PROGRAM]).tree()
            if verb.words[:1] != ["bench"]]


@functools.cache
def _command_pattern() -> str:
    names = sorted((" ".join(verb.words) for verb in verbs() if verb.words), key=len, reverse=True)
    return rf"\bfirn (?:{'|'.join(names)})(?![\w-])|\betcd[cu]tl (?:member |alarm |snapshot )?[a-z]+"


def commands_in(text: str) -> list[str]:
    """Such as "firn user add". The prefix "firn put:" of a message does not count."""
    return [found[0] for found in re.finditer(_command_pattern(), text)
            if not text.startswith(":", found.end())]


def remedies_in(text: str) -> list[str]:
    return commands_in(text) + re.findall(FLAG, text)


def _unescape(literal: str) -> str:
    return re.sub(r"\\(.)", lambda found: {"n": "\n", "t": "\t"}.get(found[1], found[1]),
                  literal[1:-1])


def _strings(path: pathlib.Path) -> Iterator[str]:
    text = path.read_text("utf-8")
    if not re.search(r"--[a-z]|firn [a-z\"]|etcd[cu]tl", text):
        return
    if path.suffix == ".py":
        nodes = list(ast.walk(ast.parse(text)))
        docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
        yield from (node.value for node in nodes if isinstance(node, ast.Constant)
                    and isinstance(node.value, str) and node not in docstrings)
    elif path.suffix == ".js":
        yield from map(_unescape, filter(None, JAVASCRIPT_TOKEN.findall(text)))
    else:
        for token in C_TOKEN.finditer(text):
            yield token["raw"] or "".join(map(_unescape, re.findall(QUOTED, token["joined"] or "")))


@functools.cache
def _help_text() -> str:
    return " ".join(word for verb in verbs() for text in (
        verb.about, *verb.footer, *(entry.about for entry in verb.options + verb.arguments))
        for word in text.split())


def _is_help(text: str) -> bool:
    """A short string may be a part of a message, and occur in --help by chance."""
    return (len(text) > 30 or text.startswith("  firn ")) and " ".join(text.split()) in _help_text()


@functools.cache
def messages(source: str) -> list[str]:
    """The strings of a file that name a command or a flag, except for bare names and --help."""
    declaration = rf"((-\w|[A-Z]*),)?{FLAG}(,{FLAG})*=?|{_command_pattern()}"
    return [text for text in _strings(ROOT / source)
            if re.search("--|firn |tl ", text) and remedies_in(text)
            and not re.fullmatch(declaration, text) and not _is_help(text)]


def hints() -> set[str]:
    sources = (str(path.relative_to(ROOT)) for folder in ("src", "include", "clients")
               for path in (ROOT / folder).rglob("*")
               if path.suffix in (".cc", ".h", ".py", ".js", ".rs"))
    return {f"{source}: {remedy}" for source in sources if not NO_PRODUCT.search(source)
            for text in messages(source) for remedy in remedies_in(text)}


@functools.cache
def examples() -> dict[str, str]:
    """Maps each example to the remark beside it."""
    found = {}
    for verb in verbs():
        block = "\n".join(verb.footer).partition("Examples:\n")[2].partition("\n\n")[0]
        for line in re.sub(r"\\\n +", "", block).splitlines():
            command, _, remark = line.strip().partition("  ")
            found[command] = remark.strip()
    return found


def runbooks() -> set[str]:
    """The sections of users' pages that have shell commands."""
    found = set()
    for path in [ROOT / "README.md", *ROOT.glob("clients/*/README.md"), *DOCS.rglob("*.md")]:
        page, current = str(path.relative_to(ROOT)), ""
        for heading, language, _ in HEADING_OR_BLOCK.findall(path.read_text("utf-8")):
            current = heading or current
            if language == "sh" and not page.startswith(FOR_DEVELOPERS):
                found.add(f"{page}: {current}")
    return found
