# SPDX-License-Identifier: Apache-2.0
"""Runs etcd's own suites against Firn. Skipped tests are listed below with the reason."""
import pytest

from go_suites import SOURCES, EndToEnd, Integration, check, missing

JOINS_ITSELF = "nodes join with --join"
ANNOUNCES_ADDRESS = "nodes announce new addresses automatically"
NO_SETTING = "Firn has no such setting"
NO_PARTITIONS = "this harness cannot partition members; tests/cluster covers that"
LEARNERS_READ = "learners serve requests, and there may be several"
OWN_METRICS = "Firn has different metrics"
NEEDS_INTERNALS = "accesses etcd's server internals"

NOT_END_TO_END = {
    r"TestCtlV3(Auth)?MemberAdd.*": JOINS_ITSELF,
    r"TestCtlV3(Auth)?MemberUpdate.*": ANNOUNCES_ADDRESS,
    r"TestCtlV3Alarm": "there is no quota to exceed",
    r"TestCtlV3GetFormat": "expects the IDs of a specific etcd cluster",
    r"TestCtlV3GetRevokedCRL": "certificate revocation lists are not supported",
    r"TestCtlV3MemberRemoveClientAutoTLS": "each node generates its own CA in this harness",
    r"TestCtlV3Migrate": "there is no version 2 of the API",
    r"TestV3CurlCipherSuitesValid": OWN_METRICS,
    r"TestV3Curl_MaxStreams_ReachLimit.*": "streams have no such limit",
}
NOT_CLIENT = {
    r"TestMemberAdd.*|TestMemberPromote": JOINS_ITSELF,
    r"TestMemberUpdate": ANNOUNCES_ADDRESS,
    r"TestMaxLearnerInCluster|TestKVForLearner|TestBalancerSupportLearner": LEARNERS_READ,
    r"TestMaintenanceSnapshotErrorInflight": NEEDS_INTERNALS,
    r"TestWatchCancelOnServer": OWN_METRICS,
    r"TestBalancerUnderBlackholeKeepAliveWatch|TestKVPutError": NO_SETTING,
    r"TestBalancerUnderServerStopInflightSerializableGetOnRestart":
        "a member that restarts without a quorum serves no clients, as with etcd 3.7's own program",
    r"TestWatchFragment.*": NO_SETTING,
    r"TestSwitchSetEndpoints|TestBalancerUnderNetworkPartition.*": NO_PARTITIONS,
    r"TestDropReadUnderNetworkPartition": NO_PARTITIONS,
    r"TestLeaseKeepAliveHandleFailure|TestTxnReadRetry": "skipped upstream",
    r"TestWatchResumeInitRev": "skips itself if the response arrives too quickly",
}
NOT_API = {
    r"TestV3AuthWithLeaseRevokeWithRoot": "unauthenticated clients cannot query leases",
    r"TestV3AuthWithLeaseRevokeWithRootJWT|TestV3AuthWatchAndTokenExpire":
        "Firn has only one token type",
    r"TestV3AuthOldRevConcurrent": "skipped upstream",
    r"TestV3LeaseCheckpoint": NO_SETTING,
    r"TestHealthCheck": "races with the first election",
    r"TestTLSClientCipherSuites.*": NO_SETTING,
    r"TestV3LeaseFailover|TestV3WatchRestoreSnapshotUnsync": NO_PARTITIONS,
    r"TestV3WatchCancellation": OWN_METRICS,
}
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
    check(EndToEnd(directory), NOT_END_TO_END, "TestCtlV3|TestV3Curl")


def test_client(directory):
    files = (SOURCES / "clientv3/integration").glob("*.go")
    check(Integration(directory, files), NOT_CLIENT)


def test_api(directory):
    files = [file for file in (SOURCES / "integration").glob("v3*_test.go")
             if file.name != "v3_alarm_test.go"]
    files.append(SOURCES / "integration/main_test.go")
    check(Integration(directory, files, EXCLUDED, is_inside=True), NOT_API)
