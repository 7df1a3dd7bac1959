# SPDX-License-Identifier: Apache-2.0
"""Runs the suites of Debian's etcd against Firn. docs/internals/etcd-suites.md excludes some."""
import pytest

from go_suites import SOURCES, EndToEnd, Integration, check, missing

# These do not compile without etcd's server internals.
EXCLUDED = """
newClusterV3NoClients testTLSReload testMoveLeader TestMoveLeader TestV3StorageQuotaAPI
TestMoveLeaderError TestMoveLeaderService TestMoveLeaderToLearnerError TestFirstCommitNotification
TestTransferLeadershipWithLearner TestTLSGRPCRejectInsecureClient TestTLSGRPCRejectSecureClient
TestTLSGRPCAcceptSecureAll TestTLSReloadAtomicReplace TestTLSReloadCopy TestTLSReloadCopyIPOnly
""".split()


@pytest.fixture(name="directory")
def _directory(tmp_path):
    if missing():
        pytest.skip(missing())
    return tmp_path


def test_end_to_end(directory):
    check(EndToEnd(directory), "debian-e2e", "TestCtlV3|TestV3Curl")


def test_client(directory):
    files = (SOURCES / "clientv3/integration").glob("*.go")
    check(Integration(directory, files), "debian-client")


def test_api(directory):
    files = [file for file in (SOURCES / "integration").glob("v3*_test.go")
             if file.name != "v3_alarm_test.go"]
    files.append(SOURCES / "integration/main_test.go")
    check(Integration(directory, files, EXCLUDED, is_inside=True), "debian-api")
