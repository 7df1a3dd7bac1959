# SPDX-License-Identifier: Apache-2.0
"""The licences of others' code in a release, as one text for each artifact."""
import pathlib
import re

from components import COMMON_LICENCES, Component, licence_in

FILE = "NOTICES.txt"
PREFACE = """\
Firn is licensed under the Apache License, Version 2.0. It comes with the following software of
others. The sources of a Debian package are in Debian's archive, under the name and version given.
With those and Firn's sources, `./dev release` links the program anew.
"""


def write(folder: pathlib.Path, components: list[Component]) -> None:
    """Adds the licences to which the components' notices only refer."""
    notices = {component.title: component.licence for component in components}
    named = {name.rstrip(".") for text in notices.values()
             for name in re.findall(r"/usr/share/common-licenses/([\w.-]+)", text)}
    common = {f"{COMMON_LICENCES}/{name}": licence_in(COMMON_LICENCES, [name])
              for name in sorted(named) if (COMMON_LICENCES / name).is_file()}
    folder.mkdir(parents=True, exist_ok=True)
    (folder / FILE).write_text(
        "".join([PREFACE, "\n", *(f"  {title}\n" for title in notices),
                 *(f"\n==== {title} ====\n\n{text}" for title, text in (notices | common).items())]),
        encoding="utf-8")
