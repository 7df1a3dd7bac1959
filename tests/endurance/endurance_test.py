# SPDX-License-Identifier: Apache-2.0
"""Runs three members with TLS, users and an encrypted archive under Kubernetes' load, transactions
of several kinds of clients and recurring faults, for FIRN_SOAK_MINUTES or until every kind of fault has
occurred (docs/internals/testing.md).

FIRN_ENDURANCE_RATE sets the requests per second. FIRN_ENDURANCE_SEED repeats the choice of faults,
though real processes are not deterministic."""
import os
import pathlib
import random
import resource
import shutil
import tempfile
import time

import grpc
import pytest

import resources
from agent_commands import command_of
from deployment import BUCKET_ACCESS, PREFIX, SECONDS_MAX, Deployment
from etcd import rpc_pb2
from faults import Faults
from linearizability import History
from load import POD_COUNT, Load
from object_stores import Minio
from program import run
from restores import KEY, Restores, files_with_plaintext
from transaction_load import TransactionLoad

MINUTES = float(os.environ.get("FIRN_SOAK_MINUTES", "5"))
RATE = float(os.environ.get("FIRN_ENDURANCE_RATE", "200"))
SEED = int(os.environ.get("FIRN_ENDURANCE_SEED", "0")) or random.SystemRandom().randrange(1 << 32)
# The steady stretch starts when the survivor has warmed up, and lasts to the end. Each third must
# span the minute between two uploads of tables.
WARM_UP_SECONDS = max(60, 60 * MINUTES / 10)
STEADY_SECONDS_MIN = 200


def say(text):
    print(time.strftime("%H:%M:%S", time.gmtime()), text, flush=True)


def listed(counts):
    return ", ".join(f"{count:,} {name}" for name, count in sorted(counts.items()))


def inject_faults(faults):
    """Returns the start and the end of the steady stretch."""
    began = time.monotonic()
    for name in faults.rounds(spare_survivor_at=began + 60 * (MINUTES - 5) / 3):
        steady, now = faults.survivor_started + WARM_UP_SECONDS, time.monotonic()
        if now >= max(began + 60 * MINUTES, steady + STEADY_SECONDS_MIN) and faults.has_had_every_kind():
            return steady, now
        say(name)
        faults.inject(name)


def check_engine_was_busy(member, load):
    load.until(lambda: member.ask("levels").get("files", {}).get("saved_bytes"), "dense tables", interval=1)
    metrics = member.metrics()
    work = {name: int(metrics.sum(f"firn_engine_{name}_total")) for name in ("flushes", "compactions")}
    say(f"{member.name}, in its present store: {listed(work)}")
    assert all(work.values()), work


def check_members_agree(members, load, history):
    """Once all leases have expired, nothing changes any more."""
    load.until(lambda: not history.leased_keys(), "the expiry of all events")
    hashes = set()
    for member in members:
        with member.connect() as connection, member.connect("root") as root:
            revision = load.list_all(connection, PREFIX, SECONDS_MAX)
            hashes.add((revision, root.hash(rpc_pb2.HashKVRequest(revision=revision), SECONDS_MAX).hash))
    assert len(hashes) == 1, hashes
    load.await_watchers()
    history.finish()


def check_user_is_confined(member):
    with member.connect() as connection, pytest.raises(grpc.RpcError, match="permission denied"):
        connection.range(rpc_pb2.RangeRequest(key=b"/elsewhere"), SECONDS_MAX)


def check_and_remove_members(members, damaged):
    for member in members:
        for line in member.log().splitlines():
            if "repair needed" in line or " healed " in line:
                assert any(name in line for name in damaged[member]), f"not planted: {line}"
        assert member.stop() == 0, member.name
        run("verify", member.data)
        assert files_with_plaintext(member.data), "the search for plaintext is blind"
    for member in members:
        member.data.rename(member.directory / "set-aside")


def check_bucket(deployment, history, transaction_history, marks, survivor):
    """Restores the moments around one fault of each kind, and more in a longer run. The folder of a
    member whose log was damaged may refuse earlier revisions (docs/reference/archive-errors.md), so those
    that the survivor lacks are selected by their time."""
    rng, restores = random.Random(SEED), Restores(deployment, history, transaction_history)
    restores.check_secrecy()
    restores.check_newest()
    spans = restores.revisions_of(survivor, "etcd_revision")
    one_of_each = {mark.name: mark for mark in rng.sample(marks, len(marks))}
    for mark in [*one_of_each.values(), *rng.sample(marks, min(len(marks), int(MINUTES / 2)))]:
        revision = mark.moment.revision_min
        try:
            if rng.random() < 0.5 and not mark.may_be_lost and any(revision in span for span in spans):
                restores.check_revision(revision)
            else:
                restores.check_time(mark)
        except AssertionError as failure:
            failure.add_note(str(mark))
            raise
    spans = restores.revisions_of(survivor, "revision")
    positions = [mark.attempt.floor for mark in marks
                 if any(transaction_history.sequence_at(mark.attempt.floor) in span for span in spans)]
    for position in rng.sample(positions, min(len(positions), 3 + int(MINUTES / 10))):
        restores.check_commit(position)
    say(f"restores: {listed(restores.counts)}")
    assert all(restores.counts[f"right by {what}"] for what in ("revision", "time", "commit"))
    run("archive", "verify", deployment.url, KEY, deployment.key_file, **BUCKET_ACCESS)


def report_resources(sampler, survivor, start, end):
    """Returns what is not flat."""
    levels = {name: resources.levels(samples, start, end) for name, samples in sampler.samples.items()}
    say(f"levels early and late in the last {end - start:.0f} s, in which {survivor.name} never restarted:")
    for member, (early, late, _) in levels.items():
        say(f"  {member}: " + ", ".join(f"{name} {early[name]:.1f} -> {late[name]:.1f}" for name in early))
    early, late = resources.bucket_costs(sampler.bucket_sizes)
    say(f"  bucket: {sampler.bucket_sizes[-1][1] / resources.MIB:.0f} MiB, "
        f"bytes for each byte written {early:.2f} -> {late:.2f}")
    say(f"  this test: at most {resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024} MiB")
    leaks = resources.leaks(levels, survivor.name)
    if resources.exceeds(late, early, resources.BUCKET_ALLOWANCE):
        leaks.append("the bucket grows ever faster")
    return leaks


def endure(deployment):
    members, history = deployment.members, History(PREFIX)
    check_user_is_confined(members[0])
    with Load(members, history, SEED, RATE) as load, TransactionLoad(deployment, load) as transactions:
        faults = Faults(deployment, load, history, transactions, SEED)
        with resources.Sampler(members, deployment.balancer, deployment.bucket_folder,
                               lambda: load.written_bytes + transactions.written_bytes,
                               deployment.directory / "samples.csv") as sampler:
            transactions.start()
            load.start()
            load.await_writes(2 * POD_COUNT, members)
            try:
                start, end = inject_faults(faults)
            finally:
                load.stop_requests()
                transactions.stop_requests()
                say(f"faults: {listed(faults.counts)}")
                say(f"load: {listed(load.counts)}")
                say(f"errors: {listed(load.errors)}")
                for client in transactions.clients:
                    say(f"{client.kind.name}: {listed(client.report())}")
        leaks = report_resources(sampler, faults.survivor, start, end)
        check_engine_was_busy(faults.survivor, load)
        check_members_agree(members, load, history)
        transactions.finish()
        totals = {client.kind.name: client.totals() for client in transactions.clients}
        faults.await_archives()
    load.check()
    say(f"history: {history.revision:,} revisions are linearizable, "
        f"and {transactions.history.position:,} commits are strictly serializable")
    for name, counts in totals.items():
        say(f"  {name}: {listed(counts)}")
    check_and_remove_members(members, faults.damaged)
    check_bucket(deployment, history, transactions.history, faults.marks, faults.survivor)
    assert leaks == []


def test_cluster_stays_correct_and_flat_under_load_and_faults():
    if reason := Minio.missing():
        pytest.skip(reason)
    if not shutil.which("haproxy"):
        pytest.skip("needs haproxy on PATH: ./dev unpacks it")
    command_of("go")  # Skips without Go, and builds the agent before the load begins.
    directory = pathlib.Path(tempfile.mkdtemp(prefix="firn-endurance-"))
    say(f"FIRN_ENDURANCE_SEED={SEED}; a failure leaves the logs, samples and data in {directory}")
    (directory / "seed").write_text(f"{SEED}\n")
    with Deployment(directory) as deployment:
        deployment.start(retention=f"{MINUTES + 60:.0f}m")
        endure(deployment)
    shutil.rmtree(directory)
