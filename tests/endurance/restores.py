# SPDX-License-Identifier: Apache-2.0
"""Checks the bucket once the members are gone: what it restores, and what it gives away."""
import collections
import json
import math
import os
import re
import shutil

from deployment import BUCKET_ACCESS, PREFIX, SECONDS_MAX
from etcd import rpc_pb2
from load import PLAINTEXT, WORKERS, end_of, row_of
from program import run, try_run
from transaction_load import read_member

KEY = "--archive-key-file"
SPLIT_ENTRY = "shares its log entry with later writes"
ENTRY_WRITES_MAX = 10 * WORKERS  # Writes that have timed out may share an entry too.
ANY = 0, math.inf


def files_with_plaintext(folder):
    """Compression keeps the first occurrence of a text as it is."""
    return [path for path in folder.rglob("*") if path.is_file()
            and any(text in path.read_bytes() for text in (PLAINTEXT, PREFIX))]


class Restores:
    def __init__(self, deployment, history, transaction_history):
        self.counts = collections.Counter()
        self._deployment, self._history, self._transactions = deployment, history, transaction_history
        self._folder = deployment.directory / "restored"

    def check_newest(self):
        self._compare(self._restore(), (self._history.revision,) * 2, (self._transactions.position,) * 2)
        self.counts["right at the end"] += 1

    def check_time(self, mark):
        moment = mark.moment
        done = self._restore("--at", moment.time)
        if done.returncode == 1 and mark.may_be_lost and "gap" in done.stderr:
            self.counts["in the gap of a kill of all members"] += 1
        else:
            self._compare(done, (moment.revision_min, moment.revision_max or self._history.revision),
                          (mark.attempt.floor, mark.attempt.ceiling))
            self.counts["right by time"] += 1

    def check_revision(self, revision):
        done = self._restore("--etcd-revision", revision)
        if SPLIT_ENTRY in done.stderr:
            self._compare(self._restore_before_entry(done), (revision - ENTRY_WRITES_MAX, revision - 1))
        else:
            self._compare(done, (revision, revision))
        self.counts["right by revision"] += 1

    def check_commit(self, position):
        done = self._restore("--revision", self._transactions.sequence_at(position))
        if SPLIT_ENTRY in done.stderr:
            self._compare(self._restore_before_entry(done), positions=(position - ENTRY_WRITES_MAX, position - 1))
        else:
            self._compare(done, positions=(position, position))
        self.counts["right by commit"] += 1

    def revisions_of(self, member, field):
        """Returns the ranges of one API's revisions that its folder lists."""
        listed = run("archive", "list", self._deployment.url, "--json", KEY, self._deployment.key_file,
                     **BUCKET_ACCESS)
        return [range(span["first"][field], span["last"][field] + 1)
                for span in json.loads(listed.stdout)["spans"]
                if span["member"].endswith(f"-{member.addresses['node']}")]

    def check_secrecy(self):
        wrong_key = self._deployment.directory / "wrong.key"
        wrong_key.write_text(os.urandom(32).hex())
        for flags, text in ([], "no key was given"), ([KEY, wrong_key], "wrong key"):
            assert text in run("restore", self._deployment.url, "--data", self._folder, *flags,
                               exit_code=1, **BUCKET_ACCESS).stderr
            assert not self._folder.exists()
        assert files_with_plaintext(self._deployment.bucket_folder) == []

    def _restore(self, *flags):
        self._folder.mkdir(exist_ok=True)
        return try_run("restore", self._deployment.url, "--data", self._folder / "data", *flags,
                       KEY, self._deployment.key_file, **BUCKET_ACCESS)

    def _restore_before_entry(self, refused):
        assert refused.returncode == 1, refused
        return self._restore(*re.search(r"--revision \d+", refused.stderr)[0].split())

    def _compare(self, done, revisions=ANY, positions=ANY):
        """Starts the restored node, and reads it as the loads' users, before its leases expire.
        The keys of each API must equal their model at the reported revision, within its bounds."""
        assert done.returncode == 0, done
        with self._deployment.new_member(self._folder) as member, member.start().connect() as connection:
            response = connection.range(rpc_pb2.RangeRequest(key=PREFIX, range_end=end_of(PREFIX)),
                                        SECONDS_MAX, wait_for_ready=True)
            state = {(read.keyspace, key): value
                     for read in read_member(member, SECONDS_MAX) for key, value in read.rows}
        sequence, revision = map(int, re.search(r"revision (\d+), etcd revision (\d+)", done.stdout).groups())
        self._history.restored(map(row_of, response.kvs), revision, *revisions)
        self._transactions.restored(state, sequence, *positions)
        shutil.rmtree(self._folder)
