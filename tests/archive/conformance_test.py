# SPDX-License-Identifier: Apache-2.0
"""Runs the conformance test of object stores against real servers. FIRN_S3_TEST is its program."""
import os
import re
import subprocess

import pytest

from object_stores import S3_SERVERS, SeaweedFs, client_environment

# SeaweedFS walks a tree instead of sorting keys. It misplaces a folder whose name starts a sibling's,
# followed by "-" or ".", and may end a listing early if its prefix is a folder without the slash.
# An archive has neither.
KNOWN_FAILURES = {SeaweedFs: {"SortsFoldersAmongNamesThatStartAlike"}}


@pytest.mark.parametrize("kind", S3_SERVERS)
def test_a_bucket_keeps_the_contract_of_an_object_store(kind):
    if reason := kind.missing():
        pytest.skip(reason)
    with kind() as server:
        done = subprocess.run([os.environ["FIRN_S3_TEST"], "--gtest_filter=*Conformance*"],
                              env={**client_environment(), "FIRN_TEST_BUCKET": server.url()},
                              capture_output=True, text=True, timeout=600, check=False)
    failed = set(re.findall(r"\[  FAILED  \] \S+\.(\w+)", done.stdout))
    assert re.search(r"\[  PASSED  \] [1-9]", done.stdout), done.stdout + done.stderr
    assert failed <= KNOWN_FAILURES.get(kind, set()), done.stdout
    assert done.stderr == ""
