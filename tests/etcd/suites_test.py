# SPDX-License-Identifier: Apache-2.0
"""etcd's own suites against Firn. Each test that is not run has its reason below."""
import pytest

from go_suites import SOURCES, EndToEnd, Integration, check, missing

ADDS_ITSELF = "a node adds itself"
TELLS_ITSELF = "a node that has moved tells the others"
NO_SETTING = "Firn has no such setting"
CUTS_OFF = "members are not cut off from each other here: tests/cluster does that"
LEARNERS_READ = "learners answer, and there may be several"
OWN_METRICS = "metrics are Firn's"
INSIDE = "looks inside a server of etcd's"

NOT_END_TO_END = {
    r"TestCtlV3(Auth)?MemberAdd.*": ADDS_ITSELF,
    r"TestCtlV3(Auth)?MemberUpdate.*": TELLS_ITSELF,
    r"TestCtlV3Alarm": "there is no quota to exceed",
    r"TestCtlV3GetFormat": "expects the ids of one cluster of etcd's",
    r"TestCtlV3GetRevokedCRL": "certificates are not looked up in lists of revoked ones",
    r"TestCtlV3MemberRemoveClientAutoTLS": "every node here made an authority of its own",
    r"TestCtlV3Migrate": "there is no version 2 of the API",
    r"TestV3CurlCipherSuitesValid": OWN_METRICS,
    r"TestV3Curl_MaxStreams_ReachLimit.*": "streams have no such limit",
}
NOT_CLIENT = {
    r"TestMemberAdd.*|TestMemberPromote": ADDS_ITSELF,
    r"TestMemberUpdate": TELLS_ITSELF,
    r"TestMaxLearnerInCluster|TestKVForLearner|TestBalancerSupportLearner": LEARNERS_READ,
    r"TestMaintenanceSnapshotErrorInflight": INSIDE,
    r"TestWatchCancelOnServer": OWN_METRICS,
    r"TestBalancerUnderBlackholeKeepAliveWatch|TestKVPutError": NO_SETTING,
    r"TestBalancerUnderServerStopInflightSerializableGetOnRestart":
        "a member that restarts without a quorum serves no clients, as with etcd 3.7's own program",
    r"TestWatchFragment.*": NO_SETTING,
    r"TestSwitchSetEndpoints|TestBalancerUnderNetworkPartition.*": CUTS_OFF,
    r"TestDropReadUnderNetworkPartition": CUTS_OFF,
    r"TestLeaseKeepAliveHandleFailure|TestTxnReadRetry": "its authors leave it out",
    r"TestWatchResumeInitRev": "its authors leave it out where an answer was quick",
}
NOT_API = {
    r"TestV3AuthWithLeaseRevokeWithRoot": "who is nobody is not told of leases",
    r"TestV3AuthWithLeaseRevokeWithRootJWT|TestV3AuthWatchAndTokenExpire":
        "there is one kind of tokens",
    r"TestV3AuthOldRevConcurrent": "its authors leave it out",
    r"TestV3LeaseCheckpoint": NO_SETTING,
    r"TestHealthCheck": "asks in the moment of the first election",
    r"TestTLSClientCipherSuites.*": NO_SETTING,
    r"TestV3LeaseFailover|TestV3WatchRestoreSnapshotUnsync": CUTS_OFF,
    r"TestV3WatchCancellation": OWN_METRICS,
}
# These do not compile without the inside of a server.
LEFT_OUT = """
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
    check(Integration(directory, files, LEFT_OUT, is_inside=True), NOT_API)
