# SPDX-License-Identifier: Apache-2.0
"""Follows docs/server/kubernetes-recovery.md."""
import re

from local_kubernetes import DOMAIN, INSTALL, OWN_CA, PODS, RECOVERY
from pages import sections

STEPS = sections(RECOVERY)
STOP = ("Stop the servers", "Choose a pod")
RESTORE, RESTORE_FILE = "Restore a backup or the archive", "Restore a file from your machine"
START = "Start the new cluster"
WAITING = "no cluster member found yet"


def install(kubernetes, *options):
    """Returns the cluster's ID and its data. The pods may still create a cluster, until the next upgrade."""
    kubernetes.follow(INSTALL, "Choose the values", *OWN_CA, *options, "Install the chart")
    kubernetes.enable_authentication()
    return kubernetes.await_voters(), kubernetes.write_sample()


def start_chosen_pod_last(kubernetes, chosen):
    """The empty pods meet each other, and wait for much longer than they would before creating a cluster."""
    kubernetes.hold(chosen)
    kubernetes.follow(RECOVERY, START)
    for pod in set(PODS) - {chosen}:
        kubernetes.until(lambda: kubernetes.log_of(pod).count(WAITING) >= 2, f"{pod} repeats its warning")
        assert "is also waiting" in kubernetes.log_of(pod)
        assert "503" in kubernetes.refusal(f"curl -fsS {pod}.{DOMAIN}:7301/readyz")
    kubernetes.release(chosen)


def check_cluster(kubernetes):
    kubernetes.follow(RECOVERY, "Check the cluster")
    return kubernetes.await_voters(), kubernetes.data()


def claims(kubernetes):
    return {claim["metadata"]["uid"]: claim["metadata"].get("deletionTimestamp")
            for claim in kubernetes.get("pvc")["items"]}


def test_backup_is_restored_once_although_the_empty_pods_start_first(kubernetes):
    kubernetes.start_bucket()
    old_cluster, backed_up = install(kubernetes, "Archive and back up to a bucket")
    kubernetes.follow(INSTALL, "Take a backup now")
    [job] = kubernetes.get("pods -l app.kubernetes.io/name=firn-backup")["items"]
    url = re.search(r"s3://\S+\.firn", kubernetes.log_of(job["metadata"]["name"]))[0]
    kubernetes.run("firn del --prefix row; firn put mistake yes; pod=firn-0")

    assert "maintenance needs bootstrap: false" in kubernetes.refusal(STEPS["Stop the servers"])
    assert kubernetes.run("firn get mistake") == "yes"
    kubernetes.add_values("bootstrap: false")
    kubernetes.follow(RECOVERY, *STOP)

    # The reader overlooks that the restore has failed.
    before = claims(kubernetes)
    kubernetes.refusal(f"url=s3://bucket/backups/missing.firn; {STEPS[RESTORE]}")
    kubernetes.refusal(STEPS[START])
    assert claims(kubernetes) == before
    kubernetes.run("kubectl -n db exec firn-0 -- ls /var/lib/firn/data/IDENTITY")

    kubernetes.run(f"url={url}")
    kubernetes.follow(RECOVERY, RESTORE)
    start_chosen_pod_last(kubernetes, "firn-0")
    cluster, data = check_cluster(kubernetes)
    assert cluster != old_cluster and data == backed_up
    kubernetes.follow(RECOVERY, "Delete the old data")
    assert kubernetes.run("kubectl -n db exec firn-0 -- ls /var/lib/firn").split() == ["data", "lost+found"]

    # Nothing repeats the restore: not a restart, and not the loss of the restored volume during one.
    kubernetes.run("firn put later yes")
    current = cluster, kubernetes.data()
    kubernetes.refusal(STEPS[START])
    kubernetes.restart_all_pods()
    assert (kubernetes.await_voters(), kubernetes.data()) == current
    kubernetes.run("kubectl -n db delete pvc data-firn-0 --wait=false")
    kubernetes.restart_all_pods()
    assert (kubernetes.await_voters(), kubernetes.data()) == current


def test_archive_and_file_are_restored_after_all_is_lost(kubernetes):
    kubernetes.start_bucket()
    first_cluster, in_file = install(kubernetes, "Archive and back up to a bucket")
    kubernetes.run("firn backup backup.firn --archive-key-file archive.key; firn put later yes")
    kubernetes.run("firn backup plain.firn --plaintext")
    archived = kubernetes.data()
    kubernetes.run("helm uninstall firn -n db --cascade foreground --wait; kubectl -n db delete pvc --all")

    kubernetes.add_values("bootstrap: false")
    kubernetes.run("pod=firn-1 url=s3://bucket/archive")
    kubernetes.follow(RECOVERY, *STOP, RESTORE, START)
    assert check_cluster(kubernetes)[1] == archived
    kubernetes.follow(INSTALL, "Take a backup now")

    kubernetes.follow(RECOVERY, *STOP)
    assert "several clusters" in kubernetes.refusal(STEPS[RESTORE])
    without_key = STEPS[RESTORE_FILE].replace("-- firn", "-- env FIRN_ARCHIVE_KEY_FILE= firn")
    for variant in f"{STEPS[RESTORE].strip()} --from {first_cluster}", without_key.replace("backup.firn", "plain.firn"):
        kubernetes.run(variant)
        kubernetes.run('kubectl -n db exec "$pod" -- rm -r /var/lib/firn/new')
    kubernetes.follow(RECOVERY, RESTORE_FILE, START)
    assert check_cluster(kubernetes)[1] == in_file


def test_survivor_is_recovered_after_two_worker_nodes_are_lost(kubernetes):
    old_cluster, data = install(kubernetes)
    pods = kubernetes.pod_ids()
    kubernetes.run("size=40Gi; sed -i s/20Gi/$size/ values.yaml")
    kubernetes.follow(INSTALL, "Grow the volumes")
    assert kubernetes.pod_ids() == pods
    kubernetes.run("kubectl -n db rollout status statefulset firn")
    kubernetes.run("pod=firn-1")
    kubernetes.follow(RECOVERY, "Replace a lost volume")
    kubernetes.shell.await_success("firn members | grep -E '^ *4 +voter'")
    assert (kubernetes.await_voters(), kubernetes.data()) == (old_cluster, data)
    assert {claim["spec"]["resources"]["requests"]["storage"] for claim in kubernetes.get("pvc")["items"]} == {"40Gi"}

    for pod in PODS[:2]:
        kubernetes.run("kubectl delete node " + kubernetes.get(f"pod {pod}")["spec"]["nodeName"])
    kubernetes.shell.await_success(f"curl -s firn-2.{DOMAIN}:7301/readyz | grep 'no leader is known'")
    kubernetes.add_values("bootstrap: false")
    kubernetes.run("pod=firn-2")
    kubernetes.follow(RECOVERY, *STOP)
    assert re.search(r"term \d+, index \d+", kubernetes.refusal(f"answer=no; {STEPS['Recover a survivor']}"))
    kubernetes.refusal(STEPS[START])
    kubernetes.run("answer=yes")
    kubernetes.follow(RECOVERY, "Recover a survivor")
    start_chosen_pod_last(kubernetes, "firn-2")
    cluster, recovered = check_cluster(kubernetes)
    assert cluster != old_cluster and recovered == data
    kubernetes.run("firn put later yes")


def test_empty_pods_create_a_second_cluster_while_bootstrap_is_true(kubernetes):
    """This is the danger that the other tests rule out, so it shows that they would notice it."""
    cluster, _ = install(kubernetes)
    kubernetes.hold("firn-0")
    kubernetes.run("kubectl -n db delete pvc data-firn-1 data-firn-2 --wait=false")
    kubernetes.restart_all_pods()
    kubernetes.shell.await_success(f"curl -fsS firn-1.{DOMAIN}:7301/readyz")
    assert kubernetes.cluster_of("firn-1") != cluster
