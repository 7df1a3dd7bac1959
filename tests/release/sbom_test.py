# SPDX-License-Identifier: Apache-2.0
"""Each file that users install has a valid SBOM, which agrees with the file and the lock file."""
import hashlib
import json
import sys

import pytest

from bare_debian import run
from released import RELEASE, released

VALIDATE = """
import pathlib, sys
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
for name in sys.argv[1:]:
    if error := JsonStrictValidator(SchemaVersion.V1_6).validate_str(pathlib.Path(name).read_text()):
        sys.exit(f"{name}: {error}")
"""


def sbom_of(file):
    return json.loads((RELEASE / f"sbom/{file.relative_to(RELEASE)}.cdx.json").read_text("utf-8"))


def test_the_validator_of_cyclonedx_accepts_each(tmp_path):
    run(sys.executable, "-m", "venv", tmp_path)
    run(tmp_path / "bin/pip", "install", "cyclonedx-python-lib[json-validation]==11.*")
    run(tmp_path / "bin/python", "-I", "-c", VALIDATE, *RELEASE.glob("sbom/**/*.json"))


def test_each_has_the_hashes_of_its_file_and_of_the_locked_inputs():
    files, locked = [*RELEASE.glob("*firn*"), released("go/**/*.zip")], (RELEASE / "inputs.lock").read_text("utf-8")
    assert len(files) == len(list(RELEASE.glob("sbom/**/*.json")))
    for file in files:
        sbom = sbom_of(file)
        [digest] = sbom["metadata"]["component"]["hashes"]
        assert digest["content"] == hashlib.sha256(file.read_bytes()).hexdigest()
        if file.suffix == ".deb" or file.name.startswith("libfirn"):
            continue  # These are built with the machine's packages.
        for each in sbom["components"]:
            if not each["purl"].startswith("pkg:conda/"):
                assert f" {each['name']} {each['version']} {each['hashes'][0]['content']}\n" in locked


@pytest.mark.parametrize("pattern, inside, outside", [
    ("firn-*-linux-x86_64.tar.gz", "curl expat jemalloc libstdc++ node-llhttp", "libc6 pybind11"),
    ("firn-*-image-x86_64.tar", "busybox-static curl jemalloc libc6 node-llhttp", "pybind11"),
    ("firn-*-image-aarch64.tar", "busybox-static curl jemalloc libc6 node-llhttp", "pybind11"),
    ("firn-*x86_64.whl", "curl expat openssl pybind11", "auditwheel jemalloc"),
    ("firn-*aarch64.whl", "curl expat openssl pybind11", "auditwheel jemalloc"),
    ("firn-level-*.tgz", "curl node-addon-api node-api-headers", "jemalloc pybind11"),
    ("libfirn-*.tar.gz", "libprotozero-dev libxxhash-dev", "curl libcli11-dev"),
    ("firn_*.deb", "libasio-dev libcli11-dev", "curl openssl")])
def test_each_lists_the_contents_of_its_file(pattern, inside, outside):
    names = {each["name"] for each in sbom_of(released(pattern))["components"]}
    assert names >= set(inside.split()) and names.isdisjoint(outside.split())


@pytest.mark.parametrize("machine, platform", [("x86_64", "linux-64"), ("aarch64", "linux-aarch64")])
@pytest.mark.parametrize("pattern", ["firn-*{}.whl", "firn-*-linux-{}.tar.gz", "firn-*-image-{}.tar"])
def test_binary_inputs_are_those_for_the_machine(pattern, machine, platform):
    purls = [each["purl"] for each in sbom_of(released(pattern.format(machine)))["components"]]
    assert [platform in purl for purl in purls if purl.startswith("pkg:conda/")] == [True] * 2
