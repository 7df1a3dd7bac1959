# SPDX-License-Identifier: Apache-2.0
"""The source tree as a user gets it, without anything that was built in it."""
import pathlib
import shutil
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[2]


def clean_clone(folder):
    """Creates a git repository with one commit of all files that are not ignored, committed or not."""
    names = subprocess.check_output(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT, text=True)
    for name in filter(None, names.split("\0")):
        if (ROOT / name).is_file() or (ROOT / name).is_symlink():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, folder / name, follow_symlinks=False)
    # A commit of so many files would start a collection, which goes on in the background.
    git = ("git", "-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "gc.auto=0")
    for words in (("init", "-q", "-b", "main"), ("add", "--all"), ("commit", "-qm", "as it stands")):
        subprocess.run([*git, *words], cwd=folder, check=True)
    return folder
