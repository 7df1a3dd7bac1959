# SPDX-License-Identifier: Apache-2.0
"""Fetches the current source tree by git URL into another project, and builds that project.

usage: fetching_test.py SOURCE_FOLDER CMAKE_ARGUMENTS…
"""
import pathlib
import shutil
import sys
import tempfile
import unittest

from shared_object import run

SOURCE = pathlib.Path(sys.argv[1])
ARGUMENTS = sys.argv[2:]


def repository(root):
    """Creates a git repository with one commit of all source files that are not ignored."""
    names = run("git", "-C", SOURCE, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
    for name in filter(None, names.split("\0")):
        if (SOURCE / name).is_file():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(SOURCE / name, root / name)
    git = ("git", "-C", root, "-c", "user.name=test", "-c", "user.email=test@localhost")
    run("git", "init", "-q", "-b", "main", root)
    run(*git, "add", "--all")
    run(*git, "commit", "-q", "-m", "as it stands")
    return root


class Fetched(unittest.TestCase):
    def test_adds_only_the_library_and_leaves_the_project_unchanged(self):
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            url = repository(root / "repository").as_uri()
            build = root / "build"
            said = run("cmake", "-S", SOURCE / "tests/install/fetching", "-B", build, "-G", "Ninja",
                       f"-DFIRN_URL={url}", *ARGUMENTS)
            self.assertIn("Firn brings tests '' and folders 'src'", said)
            built = run("cmake", "--build", build, "--verbose")
            self.assertNotIn("warning:", built)
            self.assertEqual(list(build.rglob("libfirn.so*")), [])  # Not requested.
            self.assertEqual(run(build / "consumer", root / "db"), "user:1=Alice\n")
            run("cmake", "--install", build, "--prefix", root / "prefix")
            self.assertFalse((root / "prefix").exists())  # The project has no install rules.


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
