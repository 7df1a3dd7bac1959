# SPDX-License-Identifier: Apache-2.0
"""Go's crypto/x509 and Firn judge the same generated chains and names."""
import json
import os
import pathlib
import subprocess

import pytest

from go_toolchain import find_go

HERE = pathlib.Path(__file__).resolve().parent
# Each is listed with its reason in docs/internals/certificates.md. The value is Firn's verdict.
DIFFERENCES = {
    "address as a DNS name": True,
    "root without basic constraints": True,
    "a broken constraint on directory names": False,
    "110 namesakes of the root": False,
    "RSA key of 1024 bits": False,
    "leaf with its issuer's name and no key IDs": False,
}


@pytest.fixture(scope="module")
def cases(tmp_path_factory):
    folder = tmp_path_factory.mktemp("chains")
    made = subprocess.run([find_go(), "run", "-buildvcs=false", ".", folder], cwd=HERE / "chains",
                          check=True, stdout=subprocess.PIPE, text=True).stdout
    cases = [json.loads(line) for line in made.splitlines()]
    questions = "".join(f"{case['Folder']} {case['Role']} {case['Host']}\n" for case in cases)
    verdicts = subprocess.run([os.environ["FIRN_TLS_JUDGE"]], cwd=folder, input=questions,
                              check=True, stdout=subprocess.PIPE, text=True).stdout.split()
    for case, verdict in zip(cases, verdicts, strict=True):
        case["Firn"] = json.loads(verdict)
    return cases


def test_agrees_with_go(cases):
    compared = [case for case in cases if case["Traits"][0] not in DIFFERENCES]
    wrong = [str(case) for case in compared if case["Firn"] != case["Go"]]
    assert not wrong, "\n".join(wrong)
    accepted = sum(case["Go"] for case in compared)
    assert min(accepted, len(compared) - accepted) > 100


@pytest.mark.parametrize("trait", DIFFERENCES)
def test_differs_only_on_purpose(cases, trait):
    verdicts = {(case["Firn"], case["Go"]) for case in cases if case["Traits"] == [trait]}
    assert verdicts == {(DIFFERENCES[trait], not DIFFERENCES[trait])}
