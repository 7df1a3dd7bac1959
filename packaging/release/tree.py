# SPDX-License-Identifier: Apache-2.0
"""The copy of the source tree from which a release is built. Nothing that was built or left in the
checkout reaches it, and packages can add their files to it."""
import filecmp
import os
import pathlib
import shutil

from steps import SOURCE, WORK, Failure, output

TREE = WORK / "tree"


def refresh() -> None:
    """Copies the files that git tracks, as they are now. Unchanged ones keep their times."""
    names = {name for name in output("git", "ls-files", "-z").split("\0")
             if name and os.path.lexists(SOURCE / name)}
    for folder, folders, files in os.walk(TREE):
        for path in (pathlib.Path(folder, name) for name in folders + files):
            if path.is_symlink() or (path.is_file() and str(path.relative_to(TREE)) not in names):
                path.unlink()
    for name in names:
        source, copy = SOURCE / name, TREE / name
        if not (copy.is_file() and filecmp.cmp(source, copy, shallow=False)):
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, copy, follow_symlinks=False)


def check_copy_matches(*patterns: str) -> None:
    """For files that a release reads from the checkout, which can change while it builds."""
    here, copied = ({(file.relative_to(root), file.read_bytes())
                     for pattern in patterns for file in root.glob(pattern)} for root in (SOURCE, TREE))
    if different := here ^ copied:
        raise Failure(f"{min(different)[0]} is not tracked by git, or has changed since the release began. "
                      "If it is new, add it with `git add`. Then run the release again.")


def sharing_objects() -> dict[str, str]:
    """The environment in which builds in different folders optimise the engine only once."""
    launcher = str(TREE / "cmake/share_objects.sh")
    return {"CMAKE_CXX_COMPILER_LAUNCHER": launcher, "CMAKE_CXX_LINKER_LAUNCHER": launcher,
            "FIRN_SHARED_OBJECTS": str(WORK / "shared")}
