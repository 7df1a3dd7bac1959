# SPDX-License-Identifier: Apache-2.0
"""Packages of npm, such as the headers of the Node.js module, from the registry that this machine's npm uses."""
import json
import pathlib

import lock
from steps import SOURCE, WORK, emptied, once, output, run, sha256

GROUP = "npm"
HEADERS = ("node-addon-api", "node-api-headers")


def _download(name: str, versions: str) -> tuple[str, pathlib.Path]:
    folder = emptied(WORK / GROUP / name)
    [facts] = json.loads(output("npm", "pack", "--json", "--ignore-scripts", f"{name}@{versions}",
                                folder=folder))
    return facts["version"], folder / facts["filename"]


def newest(name: str) -> lock.Pin:
    manifest = json.loads((SOURCE / "clients/node/package.json").read_text("utf-8"))
    version, file = _download(name, manifest["devDependencies"].get(name, "latest"))
    return lock.Pin(name, version, sha256(file))


def provide(name: str) -> pathlib.Path:
    """Returns the folder of the locked version."""
    pin, folder = lock.pin(GROUP, name), WORK / GROUP / name
    with once(folder / "stamp", pin) as is_needed:
        if is_needed:
            with lock.downloading(f"{name} {pin.version}"):
                _, file = _download(name, pin.version)
            pin.verify(file)
            run("tar", "--extract", "--no-same-owner", "--file", file, folder=folder)
    return folder / "package"
