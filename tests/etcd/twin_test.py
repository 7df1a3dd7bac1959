# SPDX-License-Identifier: Apache-2.0
"""Firn beside etcd: both get the same random requests, and have to answer the same, field by field.
What differs is shrunk to the fewest requests that still show it. FIRN_TWIN_SEQUENCES says how many
sequences there are, FIRN_TWIN_SEED where they begin."""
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
WATCHED = 5  # One sequence in so many: etcd takes a tenth of a second to begin a watch.
REVISIONS = ("revision", "create_revision", "mod_revision", "compact_revision")
# What names the server, and what passes meanwhile.
IGNORED = ("cluster_id", "member_id", "raft_term", "TTL")


class EtcdPanics(Exception):
    """etcd 3.4 does so on some nested transactions."""


class Side:
    """One of the two, with the revision at which the sequence began."""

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
        """With another server, and an empty store."""
        self._wire.close()
        self.server.end()
        self.server = type(self.server)()
        self._wire = Wire(self.server.address)

    def begin(self):
        """An empty store, at a revision above all earlier ones."""
        for lease in LEASES:
            self._ask("Lease/LeaseRevoke", {"ID": lease})
        self._wire.call("KV/Put", {"key": b"x"})
        self._base = int(self._wire.call("KV/DeleteRange", ALL)["header"]["revision"])

    def _absolute(self, value):
        if isinstance(value, dict):
            return {name: self._absolute(item) for name, item in value.items()}
        if isinstance(value, list):
            return [self._absolute(item) for item in value]
        # 0 stands for none, or for now.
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
            if error.code() == grpc.StatusCode.UNAVAILABLE:  # Its sockets close before it ends.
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
        """All events up to the key LAST, or why there are none."""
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
    """Of the first request on whose answers the sides differ; None: there is none."""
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
    """Without all requests and parts of them that are not needed to make the sides differ."""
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
        pytest.skip("there is no etcd: apt-get install etcd-server")
    with Firn() as firn, Etcd() as etcd:
        sides = Side(firn), Side(etcd)
        yield sides
        for side in sides:
            side.server.end()


def test_firn_answers_as_etcd_does(sides):
    for number in range(SEED, SEED + SEQUENCES):
        requests = Requests(number)
        sequence = requests.sequence()
        if number % WATCHED == 0:
            sequence.append(("Watch/Watch",
                             {**ALL, "start_revision": Revision(1), "prev_kv": True}))
        if found := difference(sides, sequence):
            assert difference(sides, sequence), f"seed {number} differs only at times: {found}"
            fewest = shrunk(sides, sequence)
            _, answers = difference(sides, fewest)
            text = "\n".join(f"  {method} {fields}" for method, fields in fewest)
            pytest.fail(f"seed {number}:\n{text}\nfirn: {answers[0]}\netcd: {answers[1]}",
                        pytrace=False)


def test_keys_are_those_of_the_requests(sides):
    """The requests do meet each other: else they would prove little."""
    firn = sides[0]
    firn.begin()
    found = 0
    for number in range(50):
        for method, fields in Requests(number).sequence():
            answer = firn.ask(method, fields)
            found += isinstance(answer, dict) and bool(answer.get("kvs") or answer.get("prev_kv"))
    assert found > 50 and KEYS
