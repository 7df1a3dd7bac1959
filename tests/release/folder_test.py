# SPDX-License-Identifier: Apache-2.0
"""The folder as a whole: its files, checksums and licences."""
import re
import tarfile
import zipfile

import pytest

from bare_debian import run
from pages import DOCS
from released import RELEASE, released


def test_it_has_the_files_that_the_manual_lists():
    patterns = re.findall(r"(?m)^\| `(\S*\*\S*)`", (DOCS / "install.md").read_text("utf-8"))
    found = [{file.relative_to(RELEASE).parts[0] for file in RELEASE.glob(pattern)} for pattern in patterns]
    assert len(found) == 10 and all(found)
    assert {file.name for file in RELEASE.iterdir()} - set().union(*found) == {
        "COMMIT", "LICENSE", "NOTICES.txt", "SHA256SUMS", "inputs.lock", "sbom"}


def test_every_file_has_its_checksum():
    checked = run("sha256sum", "--check", "--strict", "SHA256SUMS", cwd=RELEASE).splitlines()
    assert len(checked) == sum(path.is_file() for path in RELEASE.rglob("*")) - 1


def test_it_has_the_lock_file_of_its_source():
    assert released("inputs.lock").read_bytes() == (DOCS.parent / "packaging/release/inputs.lock").read_bytes()


def texts_in(archive):
    """Returns the files with licences, by their names."""
    wanted = re.compile(r".*/(NOTICES.txt|LICENSE)")
    if zipfile.is_zipfile(archive):
        with zipfile.ZipFile(archive) as files:
            return {match[1]: files.read(name).decode()
                    for name in files.namelist() if (match := wanted.fullmatch(name))}
    with tarfile.open(archive) as files:
        return {match[1]: files.extractfile(member).read().decode()
                for member in files if (match := wanted.fullmatch(member.name))}


@pytest.mark.parametrize("pattern, inside", [
    ("firn-*-linux-x86_64.tar.gz", "curl expat jemalloc libxcrypt nghttp2 node-llhttp openssl protozero"),
    ("firn-*-linux-aarch64.tar.gz", "curl expat jemalloc libxcrypt nghttp2 node-llhttp openssl protozero"),
    ("firn-*x86_64.whl", "curl expat libstdc++ libzstd lz4 nghttp2 openssl protozero pybind11"),
    ("firn-*aarch64.whl", "curl expat libstdc++ libzstd lz4 nghttp2 openssl protozero pybind11"),
    ("firn-level-*.tgz", "curl expat libstdc++ libzstd lz4 nghttp2 node-addon-api openssl protozero"),
    ("libfirn-*.tar.gz", "libprotozero-dev libxxhash-dev nlohmann-json3-dev")])
def test_each_file_carries_the_licences_of_its_contents(pattern, inside):
    texts = texts_in(released(pattern))
    assert "Apache License" in texts["LICENSE"]
    for name in inside.split():
        assert f"\n==== {name} " in texts["NOTICES.txt"]
        assert f"\n==== {name} " in (RELEASE / "NOTICES.txt").read_text("utf-8")


def test_no_file_carries_grpc() -> None:
    notices = (RELEASE / "NOTICES.txt").read_text("utf-8")
    assert re.findall(r"(?m)^==== (grpc|abseil|re2|c-ares) ", notices) == []
