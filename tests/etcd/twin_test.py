# SPDX-License-Identifier: Apache-2.0
"""Differential test: Firn and etcd get the same random requests, and their responses must match
field by field. A failing sequence is shrunk. FIRN_TWIN_SEQUENCES sets the number of sequences and
FIRN_TWIN_SEED the first seed."""
import base64
import os

import grpc
import pytest

from random_requests import KEYS, LEASES, Requests, Revision
from servers import ETCD, Etcd, Firn, NotReady
from wire import Wire

SEQUENCES = int(os.environ.get("FIRN_TWIN_SEQUENCES", "150"))
SEED = int(os.environ.get("FIRN_TWIN_SEED", "1"))
ALL = {"key": b"\0", "range_end": b"\0"}
LAST = b"the last"
WATCH_SECONDS_MAX = 10
WATCHED = 5  # Only every fifth sequence, because etcd takes 100 ms to start a watch.
REVISIONS = ("revision", "create_revision", "mod_revision", "compact_revision")
# Fields that identify the server or depend on timing.
IGNORED = ("cluster_id", "member_id", "raft_term", "TTL")


class EtcdPanics(Exception):
    """etcd 3.4 panics on some nested transactions."""


class Side:
    """One of the two servers, and the revision at which the current sequence started."""

    def __init__(self, server):
        self.server = server
        self._wire = Wire(server.address)
        self._base = 0

    def _check_server(self):
        try:
            self.server.check_alive()
        except NotReady as ended:
            if "unexpected error during txn" in str(ended):
                raise EtcdPanics from ended
            raise

    def restart(self):
        """Replaces the server with a new, empty one."""
        self._wire.close()
        self.server.end()
        self.server = type(self.server)()
        self._wire = Wire(self.server.address)

    def begin(self):
        """Empties the store and records the new base revision."""
        for lease in LEASES:
            self._ask("Lease/LeaseRevoke", {"ID": lease})
        self._wire.call("KV/Put", {"key": b"x"})
        self._base = int(self._wire.call("KV/DeleteRange", ALL)["header"]["revision"])

    def _absolute(self, value):
        if isinstance(value, dict):
            return {name: self._absolute(item) for name, item in value.items()}
        if isinstance(value, list):
            return [self._absolute(item) for item in value]
        # 0 means unset, or the current revision.
        return self._base + value if isinstance(value, Revision) and value else value

    def _relative(self, value):
        if isinstance(value, list):
            return [self._relative(item) for item in value]
        if not isinstance(value, dict):
            return value
        return {name: str(int(item) - self._base) if name in REVISIONS else self._relative(item)
                for name, item in value.items() if name not in IGNORED}

    def _ask(self, method, fields):
        try:
            return self._relative(self._wire.call(method, self._absolute(fields)))
        except grpc.RpcError as error:
            if error.code() == grpc.StatusCode.UNAVAILABLE:  # Its sockets close before it exits.
                self.server.wait()
            self._check_server()
            return f"{error.code()} {error.details()}"

    def ask(self, method, fields):
        answer = self._ask(method, fields)
        if isinstance(answer, dict):
            for name, key in (("leases", lambda lease: lease["ID"]), ("keys", None)):
                if name in answer:
                    answer[name].sort(key=key)
        return answer

    def watch(self, fields):
        """Returns all events before the key LAST, or the reason the watch ended."""
        self._wire.call("KV/Put", {"key": LAST})
        self._wire.call("KV/DeleteRange", {"key": LAST})
        last = base64.b64encode(LAST).decode()
        events = []
        try:
            for response in self._wire.stream(
                    "Watch/Watch", iter([{"create_request": self._absolute(fields)}]),
                    timeout=WATCH_SECONDS_MAX):
                if response.get("canceled"):
                    return self._relative(response)
                for event in response.get("events", []):
                    if event["kv"]["key"] == last:
                        return self._relative(events)
                    events.append(event)
        except grpc.RpcError as error:
            return f"{error.code()} {error.details()} after {self._relative(events)}"
        return "the stream has ended"


def difference(sides, sequence):
    """Returns the index and responses of the first mismatch, or None."""
    try:
        for side in sides:
            side.begin()
        for number, (method, fields) in enumerate(sequence):
            answers = [side.watch(fields) if method == "Watch/Watch" else side.ask(method, fields)
                       for side in sides]
            if answers[0] != answers[1]:
                return number, answers
    except EtcdPanics:
        for side in sides:  # Only a store that was never compacted accepts a compaction to 0.
            side.restart()
    return None


def shrunk(sides, sequence):
    """Removes the requests and fields that are not needed to reproduce the mismatch."""
    sequence = sequence[:difference(sides, sequence)[0] + 1]
    number = len(sequence) - 2
    while number >= 0:
        shorter = sequence[:number] + sequence[number + 1:]
        if difference(sides, shorter):
            sequence = shorter
        number -= 1
    for number, (method, fields) in enumerate(sequence):
        for name in list(fields):
            simpler = {other: value for other, value in fields.items() if other != name}
            candidate = sequence[:number] + [(method, simpler)] + sequence[number + 1:]
            if difference(sides, candidate):
                sequence, fields = candidate, simpler
    return sequence


@pytest.fixture(name="sides", scope="module")
def _sides():
    if ETCD is None:
        pytest.skip("etcd is not installed: apt-get install etcd-server")
    with Firn() as firn, Etcd() as etcd:
        sides = Side(firn), Side(etcd)
        yield sides
        for side in sides:
            side.server.end()


def test_responses_match_etcd(sides):
    for number in range(SEED, SEED + SEQUENCES):
        requests = Requests(number)
        sequence = requests.sequence()
        if number % WATCHED == 0:
            sequence.append(("Watch/Watch",
                             {**ALL, "start_revision": Revision(1), "prev_kv": True}))
        if found := difference(sides, sequence):
            assert difference(sides, sequence), f"seed {number} differs intermittently: {found}"
            fewest = shrunk(sides, sequence)
            _, answers = difference(sides, fewest)
            text = "\n".join(f"  {method} {fields}" for method, fields in fewest)
            pytest.fail(f"seed {number}:\n{text}\nfirn: {answers[0]}\netcd: {answers[1]}",
                        pytrace=False)


def test_random_requests_hit_existing_keys(sides):
    """The comparison would prove little if requests rarely touched the same keys."""
    firn = sides[0]
    firn.begin()
    found = 0
    for number in range(50):
        for method, fields in Requests(number).sequence():
            answer = firn.ask(method, fields)
            found += isinstance(answer, dict) and bool(answer.get("kvs") or answer.get("prev_kv"))
    assert found > 50 and KEYS
