# SPDX-License-Identifier: Apache-2.0
"""Reads the rows of etcd-flags.md from the table by which the program handles etcd's flags."""
import pathlib
import re
from typing import NamedTuple

SOURCES = pathlib.Path(__file__).resolve().parents[2] / "src/cli/etcd"
LITERALS = r'((?:"[^"]*"\s*)+)'  # Adjacent C++ string literals.
# The members of EtcdFlags: treatment, names, and optionally text, convert and harmless.
ENTRY = re.compile(rf"\{{(k\w+),\s*{LITERALS}(?:,\s*{LITERALS})?(?:,\s*\w[\w<>']*)?"
                   rf"(?:,\s*{LITERALS})?\}}")


class Flags(NamedTuple):
    names: list[str]
    text: str  # The setting, or the reason for ignoring or refusing the flags.
    harmless: list[str]  # Values that are not refused.


def _code(words: list[str]) -> str:
    return ", ".join(f"`{word}`" for word in words)


def _sentence(reason: str) -> str:
    """A message has the names of etcd's flags in braces, and those of Firn's with dashes."""
    text = re.sub(r"\{([\w-]+)\}|(--[\w-]+)", lambda flag: f"`{flag[1] or flag[2]}`", reason)
    return f"{text[0].upper()}{text[1:]}."


def _entries(treatment: str) -> list[Flags]:
    source = (SOURCES / "etcd_flag_table.cc").read_text("utf-8")
    entries = ENTRY.findall(source)
    known = {"kSetting", "kCombined", "kIgnored", "kUnsupported"}
    if len(entries) != len(re.findall(r"\{k\w+,", source)) or {row[0] for row in entries} != known:
        raise ValueError(f"cannot read every entry of EtcdFlagTable: update {__file__}")
    rows = (["".join(field.split('"')[1::2]) for field in fields]
            for kind, *fields in entries if kind == treatment)
    return [Flags(names.replace("?", "").split(), text, harmless.split())
            for names, text, harmless in rows]


def translated() -> list[list[str]]:
    """Each flag that has an effect, with the settings that it becomes."""
    settings = {flags.names[0]: [flags.text] for flags in _entries("kSetting")}
    settings |= {name: [] for flags in _entries("kCombined") for name in flags.names}
    # FlagTranslator derives further settings, and lists their flags for its error messages.
    source = (SOURCES / "etcd_flags.cc").read_text("utf-8")
    if not (derived := re.search(r"(?s) flag_of = \{(.*?)\};", source)):
        raise ValueError(f"cannot find flag_of in FlagTranslator: update {__file__}")
    for setting, name in re.findall(r'\{"([\w-]+)", "([\w-]+)"\}', derived[1]):
        settings[name].append(setting)
    return [[_code([name]), _code(settings[name])] for name in sorted(settings)]


def refused() -> list[list[str]]:
    """Each group of flags, with the values that are accepted anyway, and the reason."""
    return [[_code(flags.names), _code(flags.harmless), _sentence(flags.text)]
            for flags in _entries("kUnsupported")]


def ignored() -> list[list[str]]:
    """Each group of flags, with the reason."""
    return [[_code(flags.names), _sentence(flags.text)] for flags in _entries("kIgnored")]
