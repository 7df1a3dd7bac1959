# SPDX-License-Identifier: Apache-2.0
"""The Go module, in a folder that GOPROXY can name. It has only Firn's sources, because the user's go
gets its dependencies."""
import datetime
import json
import pathlib
import shutil
from functools import partial

from components import Contents
from plan import Build, Fetch, Step
from steps import SOURCE, commit_time, run, version
from tree import TREE

MODULE = "firn.example/firn"
PACKER = "packaging/release/go_zip"


def _make(release: pathlib.Path) -> Contents:
    source, folder, name = TREE / "clients/go", release / "go" / MODULE / "@v", f"v{version()}"
    folder.mkdir(parents=True)
    shutil.copy(TREE / "LICENSE", source)  # As go does for a module in a subfolder of a repository.
    run("go", "run", "-buildvcs=false", ".", MODULE, name, source, folder / f"{name}.zip", folder=TREE / PACKER)
    shutil.copy(source / "go.mod", folder / f"{name}.mod")
    time = datetime.datetime.fromtimestamp(int(commit_time()), datetime.UTC).isoformat()
    (folder / f"{name}.info").write_text(json.dumps({"Version": name, "Time": time}), encoding="utf-8")
    (folder / "list").write_text(f"{name}\n", encoding="utf-8")
    return {folder / f"{name}.zip": []}


def steps(release: pathlib.Path) -> list[Step]:
    return [Fetch("fetching the packer of Go modules", partial(run, "go", "mod", "download", folder=SOURCE / PACKER)),
            Build("packing the Go module", partial(_make, release))]
