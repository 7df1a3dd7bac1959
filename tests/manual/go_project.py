# SPDX-License-Identifier: Apache-2.0
"""A Go user's module, in a Shell. It has no network, so no command can reach firn.example, and its PATH has
neither protoc nor a C compiler."""
import contextlib
import json
import os
import pathlib
import shlex
import shutil
import subprocess
from collections.abc import Iterator

from clone import ROOT
from go_toolchain import find_go
from pages import Shell
from program import PROGRAM
from programs import save_files

GO = "library/go.md"
TOOLS = ("git", "realpath", "sh")


@contextlib.contextmanager
def go_project(folder: pathlib.Path) -> Iterator[Shell]:
    """The host's module cache stands for the public proxy. The module starts with the hashes of the client's
    dependencies, so that only Firn's own module could need the checksum database."""
    go, client = find_go(), shutil.copytree(ROOT / "clients/go", folder / ".client")
    subprocess.run([go, "mod", "tidy"], cwd=client, check=True)  # Downloads all that a user's tidy needs.
    # A Shell limits the time of each command. Without paths in them, the compiled packages serve all tests.
    settings = {"CGO_ENABLED": "0", "GOFLAGS": "-trimpath -modcacherw -buildvcs=false"}
    subprocess.run([go, "build", "./firntest"], cwd=client, env={**os.environ, **settings}, check=True)
    shutil.copy(client / "go.sum", folder)
    host = json.loads(subprocess.check_output([go, "env", "-json", "GOMODCACHE", "GOCACHE", "GOROOT"]))
    (folder / ".bin").mkdir()
    for tool in TOOLS:
        (folder / ".bin" / tool).symlink_to(shutil.which(tool) or tool)
    environment = {
        "PATH": f"{host['GOROOT']}/bin:{os.path.dirname(PROGRAM)}:{folder}/.bin", "GOCACHE": host["GOCACHE"],
        "GOPROXY": f"file://{host['GOMODCACHE']}/cache/download", "GOMODCACHE": f"{folder}/.modules", **settings}
    with Shell(folder) as shell:
        shell.run(f"export {shlex.join(f'{name}={value}' for name, value in environment.items())}; go mod init app")
        yield shell


def check_page(shell: Shell) -> None:
    save_files(GO, shell.directory)
    assert shell.follow(GO, "Run the program").endswith("user:1 Alice\nseat:7 Alice\n")
    assert "PASS" in shell.follow(GO, "Test your code")
