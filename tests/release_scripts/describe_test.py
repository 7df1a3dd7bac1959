# SPDX-License-Identifier: Apache-2.0
"""The files that describe a release: SBOMs, notices, the lock file and checksums."""
import hashlib
import json

import pytest

import lock
import main
from components import DEBIAN, PYPI, Component
from steps import emptied, output

ZLIB = Component(DEBIAN, "zlib", "1:1.3+dfsg-1", "a" * 64, "See /usr/share/common-licenses/GPL-3.",
                 {"distro": "trixie", "arch": "source"}, ("a patch",))
PYBIND = Component(PYPI, "pybind11", "3.0", "b" * 64, "BSD")


@pytest.fixture(autouse=True)
def _fixed_commit_time(monkeypatch):
    monkeypatch.setattr(main, "commit_time", lambda: "86400")


def describe(folder, **files):
    """Makes a release of files that contain their names, and returns the text of each one's SBOM."""
    emptied(folder)
    for name in files:
        (folder / name).write_text(name)
    main.describe(folder, {folder / name: inside for name, inside in files.items()})
    return [(folder / f"sbom/{name}.cdx.json").read_text() for name in files]


def test_an_sbom_lists_only_the_contents_of_its_file(tmp_path):
    server, wheel, crate = map(json.loads, describe(tmp_path / "a", server=[ZLIB], wheel=[PYBIND, ZLIB], crate=[]))
    purl = "pkg:deb/debian/zlib@1:1.3%2Bdfsg-1?arch=source&distro=trixie"
    assert server["components"] == [{
        "type": "library", "bom-ref": purl, "name": "zlib", "version": "1:1.3+dfsg-1", "purl": purl,
        "supplier": {"name": "Debian"}, "hashes": [{"alg": "SHA-256", "content": "a" * 64}],
        "pedigree": {"patches": [{"type": "unofficial", "diff": {"text": {"content": "a patch"}}}]}}]
    assert server["metadata"]["component"]["hashes"][0]["content"] == hashlib.sha256(b"server").hexdigest()
    assert wheel["dependencies"] == [{"ref": "wheel", "dependsOn": [purl, "pkg:pypi/pybind11@3.0"]}]
    assert crate["components"] == []
    assert server["serialNumber"] != wheel["serialNumber"]


def test_an_sbom_depends_on_no_clock_folder_or_order(tmp_path):
    [text] = describe(tmp_path / "a", wheel=[ZLIB, PYBIND])
    assert [text] == describe(tmp_path / "b", wheel=[PYBIND, ZLIB, ZLIB])
    assert json.loads(text)["metadata"]["timestamp"] == "1970-01-02T00:00:00+00:00"


def test_a_release_has_the_lock_file_notices_and_all_checksums(tmp_path):
    release = tmp_path / "a"
    describe(release, wheel=[ZLIB, PYBIND])
    assert (release / "inputs.lock").read_bytes() == lock.FILE.read_bytes()
    notices = (release / "NOTICES.txt").read_text()
    assert "==== pybind11 3.0 (PyPI) ====\n\nBSD" in notices and "GNU GENERAL PUBLIC" in notices
    checked = output("sha256sum", "--check", "--strict", "SHA256SUMS", folder=release).splitlines()
    assert {line.split(":")[0] for line in checked} == {
        "LICENSE", "NOTICES.txt", "inputs.lock", "sbom/wheel.cdx.json", "wheel"}
