# SPDX-License-Identifier: Apache-2.0
"""Fetches the current source tree by git URL into another project, and builds that project."""
import pathlib
import re
import tempfile

import install_page
from clone import ROOT, clean_clone
from node_url import expecting_put
from shared_object import run


def test_adds_only_the_library_and_leaves_the_project_unchanged():
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        declaration = install_page.command("C and C++", clean_clone(root / "repository").as_uri())
        build = root / "build"
        said = run("cmake", "-S", ROOT / "tests/install/fetching", "-B", build, "-G", "Ninja",
                   f"-DDECLARATION={declaration}")
        # firn::s3 exists where its dependencies are installed.
        assert re.search("Firn brings tests '' and folders 'src;src/archive/encryption(;src/archive/s3)?"
                         ";src/client/calls;src/client/http2;src/client/database'", said)
        built = run("cmake", "--build", build, "--verbose")
        assert "warning:" not in built
        for not_requested in ("libfirn.so*", "libfirn_s3.*", "libfirn_client*"):
            assert list(build.rglob(not_requested)) == []
        assert run(build / "consumer", root / "db") == "user:1=Alice\n"
        assert "warning:" not in run("cmake", "--build", build, "--target", "client")
        with expecting_put() as url:
            run(build / "client", url)
        run("cmake", "--install", build, "--prefix", root / "prefix")
        assert not (root / "prefix").exists()  # The project has no install rules.
