# SPDX-License-Identifier: Apache-2.0
"""The manual as a site, which packaging/site generates. As a program, this is `./dev docs`."""
import dataclasses
import pathlib
import shutil
import sys
from functools import partial

import lock
import notices
import npm_inputs
import pypi
from components import NPM, PYPI, Component, Contents, licence_in
from plan import Build, Fetch, Step
from steps import SOURCE, WORK, Failure, archive, emptied, run, version
from tree import TREE

TOOLS = pypi.Tools("site", sys.executable,
                   ("zensical", "mkdocstrings-python", "tree-sitter", "tree-sitter-cpp"))
SHIM = "iframe-worker"  # Browsers start no worker for a page on the disk, and the search needs one.
THEME = "zensical-ui"


def _generate(tools: pypi.Tools, source: pathlib.Path, folder: pathlib.Path) -> pathlib.Path:
    run(tools.provide() / "bin/python3", "-B", source / "packaging/site/generate.py", source,
        emptied(folder), npm_inputs.provide(SHIM) / "shim/index.js")
    return folder / "site"


def _components() -> list[Component]:
    theme, shim = lock.pin(TOOLS.group, THEME), lock.pin(npm_inputs.GROUP, SHIM)
    licences = licence_in(TOOLS.provide(), ["lib/python*/site-packages/zensical_ui*/**/LICENSE"])
    return [Component(PYPI, theme.name, theme.version, theme.sha256, licences),
            Component(NPM, shim.name, shim.version, shim.sha256, licence_in(npm_inputs.provide(SHIM)))]


def _make(release: pathlib.Path) -> Contents:
    site, components = _generate(TOOLS, TREE, WORK / "manual"), _components()
    notices.write(site, components)
    shutil.copy(TREE / "LICENSE", site)
    return {archive(site, release, f"firn-{version()}-manual"): components}


def steps(release: pathlib.Path) -> list[Step]:
    return [Fetch("fetching the site's generator", TOOLS.provide),
            Fetch(f"fetching {SHIM}", partial(npm_inputs.provide, SHIM)),
            Build("building the manual", partial(_make, release))]


def main() -> None:
    # The locked hashes are those of the wheels for the machine that makes a release.
    tools = dataclasses.replace(TOOLS, checks_hashes=False)
    try:
        site = _generate(tools, SOURCE, SOURCE / "build/docs")
    except Failure as failure:
        sys.exit(f"{failure}\ndev: no site was built")
    print(f"the manual is at {(site / 'index.html').as_uri()}")


if __name__ == "__main__":
    main()
