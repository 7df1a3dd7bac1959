# SPDX-License-Identifier: Apache-2.0
"""Parses firn's --help into a tree of verbs, arguments and options. Man pages, shell completions
and the service's config file are generated from it."""
import dataclasses
import re
import subprocess
from collections.abc import Iterator, Sequence

COLUMN = 30  # The column where descriptions start in --help.
# The left column: "--level UINT:INT in [0 - 5]=0 Excludes: --all", "KEY TEXT REQUIRED".
PARTS = re.compile(
    r"(?P<names>\S+)"
    r"(?: (?P<value>(?!Excludes:|REQUIRED|\.\.\.)(?:\S+…|[^\s=]+?))"
    r"(?::\S+ in \[(?P<range>[^]]*)\])?"
    r"(?:=(?P<default>\S+))?)?"
    r"(?: \.\.\.)?(?P<required> REQUIRED)?(?: Excludes: (?P<excludes>.*))?")


@dataclasses.dataclass
class Entry:
    """An option, an argument or a verb: a line of --help."""
    names: list[str]  # "-h", "--help"
    value: str  # The value's placeholder, such as "FILE"; empty if it takes none.
    about: str
    excludes: list[str] = dataclasses.field(default_factory=list)  # Conflicting options.

    @property
    def name(self) -> str:
        return self.names[-1]

    @property
    def takes_value(self) -> bool:
        """Whether it always consumes the next word as its value."""
        return self.value not in ("", "[true|false]")


@dataclasses.dataclass
class Verb:
    """The parsed output of `firn WORDS --help`."""
    words: list[str]  # ["config", "show"]; [] is the program.
    about: str
    usage: str
    footer: list[str]  # Lines of examples, then notes.
    arguments: list[Entry] = dataclasses.field(default_factory=list)
    options: list[Entry] = dataclasses.field(default_factory=list)
    subcommands: list[Entry] = dataclasses.field(default_factory=list)  # As this page lists them.
    verbs: list["Verb"] = dataclasses.field(default_factory=list)  # Their pages, from read_verb.

    def tree(self) -> Iterator["Verb"]:
        """This verb and its descendants."""
        yield self
        for verb in self.verbs:
            yield from verb.tree()


def read_entry(left: str, about: str) -> Entry:
    parts = PARTS.fullmatch(left.strip())
    if parts is None:
        raise ValueError(f"--help has a line that is not understood: {left}")
    if parts["range"]:
        about += f", {parts['range'].replace(' - ', ' to ')}"
    if parts["required"] and parts["names"].startswith("-"):
        about += " (required)"
    if parts["default"]:
        about += f" [{parts['default']}]"
    return Entry(names=parts["names"].split(","), value=parts["value"] or "", about=about,
                 excludes=(parts["excludes"] or "").split())


def read_entries(lines: list[str]) -> list[Entry]:
    """Parses a two-column section of --help. A long first column takes a whole line."""
    entries = []
    rows = [line.encode() for line in lines]  # Columns are counted in bytes.
    while rows:
        row = rows.pop(0)
        left, about = row[:COLUMN], row[COLUMN:]
        if rows and rows[0].startswith(b" " * COLUMN):
            left, about = row, rows.pop(0)[COLUMN:]
        entries.append(read_entry(left.decode(), about.decode()))
    return entries


def read_help(text: str, words: list[str]) -> Verb:
    """Parses one --help page."""
    lines = text.splitlines()
    usage = next(i for i, line in enumerate(lines) if line.startswith("Usage: "))
    examples = lines.index("Examples:") if "Examples:" in lines[:usage] else usage
    verb = Verb(words=words, about=" ".join(lines[:examples]).strip(), usage=lines[usage][len("Usage: "):],
                footer=lines[examples:usage])
    sections = {"Positionals:": verb.arguments, "Options:": verb.options,
                "Subcommands:": verb.subcommands}
    rest = lines[usage + 1:]
    while rest:
        title = rest.pop(0)
        if title in sections or (not words and title.endswith(":")):  # The program has groups.
            end = rest.index("") if "" in rest else len(rest)
            sections.get(title, verb.subcommands).extend(read_entries(rest[:end]))
            rest = rest[end:]
        elif title:
            verb.footer += [title, *rest]
            break
    return verb


def read_verb(program: Sequence[str], words: Sequence[str] = ()) -> Verb | None:
    """Reads the help of a verb and its descendants. Returns None if the verb has no help."""
    done = subprocess.run([*program, *words, "--help"], capture_output=True, encoding="utf-8",
                          check=False)
    if done.returncode != 0:
        return None
    verb = read_help(done.stdout, list(words))
    below = [read_verb(program, (*words, entry.name)) for entry in verb.subcommands]
    # `firn bench` has no help without the benchmark program, which is not installed.
    verb.verbs = [each for each in below if each is not None]
    return verb


def read_program(program: Sequence[str]) -> Verb:
    """Reads the whole verb tree. `program` is the command that runs firn."""
    whole = read_verb(program)
    if whole is None or not whole.verbs:
        raise ValueError(f"{' '.join(program)} --help names no verbs")
    return whole
