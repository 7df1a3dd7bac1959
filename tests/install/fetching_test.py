# SPDX-License-Identifier: Apache-2.0
"""Fetches the current source tree by git URL into another project, and builds that project.

usage: fetching_test.py SOURCE_FOLDER
"""
import pathlib
import sys
import tempfile
import unittest

from clone import clean_clone
from shared_object import run

SOURCE = pathlib.Path(sys.argv[1])


class Fetched(unittest.TestCase):
    def test_adds_only_the_library_and_leaves_the_project_unchanged(self):
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            url = clean_clone(root / "repository").as_uri()
            build = root / "build"
            said = run("cmake", "-S", SOURCE / "tests/install/fetching", "-B", build, "-G", "Ninja",
                       f"-DFIRN_URL={url}")
            # firn::s3 exists where its dependencies are installed.
            self.assertRegex(said, "Firn brings tests '' and folders 'src(;src/archive/s3)?'")
            built = run("cmake", "--build", build, "--verbose")
            self.assertNotIn("warning:", built)
            for not_requested in ("libfirn.so*", "libfirn_s3.*"):
                self.assertEqual(list(build.rglob(not_requested)), [])
            self.assertEqual(run(build / "consumer", root / "db"), "user:1=Alice\n")
            run("cmake", "--install", build, "--prefix", root / "prefix")
            self.assertFalse((root / "prefix").exists())  # The project has no install rules.


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
