# SPDX-License-Identifier: Apache-2.0
"""Writes the service's config file. It sets the data directory and the safe way to create a
cluster, and lists the other settings of `firn serve` with their defaults, commented out.

usage: settings_file.py PROGRAM FILE
"""
import pathlib
import re
import sys
import textwrap

import command_line

HEAD = """\
# Settings of the Firn service. Uncomment and edit a line to override its default, then restart:
# systemctl restart firn. To see the effective values: firn config show --config /etc/firn/firn.toml
"""
PRESET = {"data": "/var/lib/firn", "bootstrap": "majority"}
NO_SETTINGS = ("help", "config")


def assignment(name: str, value: str, kind: str) -> str:
    bare = value != "" and kind in ("[true|false]", "N")
    return f"{name} = {value}" if bare else f'{name} = "{value}"'


def lines_of(option: command_line.Entry) -> list[str]:
    name = option.name.removeprefix("--")
    with_default = re.fullmatch(r"(.*?) \[([^]]*)\]", option.about)
    about, default = with_default.groups() if with_default else (option.about, "")
    comment = textwrap.wrap(about + ".", 96, initial_indent="# ", subsequent_indent="# ")
    if name in PRESET:
        return ["", *comment, assignment(name, PRESET[name], option.value)]
    return ["", *comment, "#" + assignment(name, default, option.value)]


def main() -> None:
    program, path = sys.argv[1:]
    serve = command_line.read_verb([program], ("serve",))
    if serve is None:
        raise ValueError(f"{program} serve --help failed")
    lines = [line for option in serve.options
             if option.name.removeprefix("--") not in NO_SETTINGS for line in lines_of(option)]
    pathlib.Path(path).parent.mkdir(parents=True, exist_ok=True)
    pathlib.Path(path).write_text(HEAD + "\n".join(lines) + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()
