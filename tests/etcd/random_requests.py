# SPDX-License-Identifier: Apache-2.0
"""Generates random requests for differential tests. Revisions are relative to the start of a
sequence, because the two servers may differ in their absolute revisions."""
import random

KEYS = [b"a", b"b", b"c", b"d", b"a/b", b"a/c", b"\0", b"\xff\xff", b"zz"]
VALUES = [b"", b"1", b"2", b"1", b"x" * 300, b"y" * 300]
LEASES = [101, 102, 103, -7]


class Revision(int):
    """An offset from the revision at which the sequence started."""


def _some(source, **choices):
    """Returns a random subset of the fields."""
    return {name: make() for name, make in choices.items() if source.random() < 0.25}


class Requests:
    """The same seed gives the same requests."""

    def __init__(self, seed):
        self._random = random.Random(seed)

    def sequence(self):
        return [self._request() for _ in range(self._random.randint(1, 25))]

    def _request(self):
        kinds = {self._range: 25, self._put: 30, self._delete: 10, self._txn: 25, self._compact: 3,
                 self._lease: 12}
        kind = self._random.choices(list(kinds), list(kinds.values()))[0]
        return kind()

    def _key(self):
        return self._random.choice(KEYS)

    def _revision(self):
        return Revision(self._random.randint(0, 20))

    def _end(self):
        return self._random.choice([b"\0", b"b", b"c", b"a0", b"\xff", self._key()])

    def _range(self):
        choose = self._random.choice
        fields = {"key": self._key(), **_some(
            self._random, range_end=self._end, limit=lambda: choose([0, 1, 2, 3, 50]),
            revision=self._revision, sort_order=lambda: choose([0, 1, 2]),
            sort_target=lambda: choose([0, 1, 2, 3, 4]), serializable=lambda: True,
            keys_only=lambda: True, count_only=lambda: True, min_mod_revision=self._revision,
            max_mod_revision=self._revision, min_create_revision=self._revision,
            max_create_revision=self._revision), **({"range_end": b"\0"} if choose([0, 1]) else {})}
        if fields.get("limit") and fields.get("sort_target") and not fields.get("sort_order"):
            fields["sort_order"] = 1  # Otherwise etcd limits before it sorts (docs/reference/etcd-api.md).
        return "KV/Range", fields

    def _put(self):
        fields = {"key": self._key(), "value": self._random.choice(VALUES), **_some(
            self._random, prev_kv=lambda: True, lease=self._lease_id)}
        if self._random.random() < 0.1:
            fields["ignore_value"] = True
            if self._random.random() < 0.9:
                del fields["value"]
            fields.pop("lease", None)  # With two errors, etcd may report either.
        if self._random.random() < 0.1:
            fields["ignore_lease"] = True
            if self._random.random() < 0.9:
                fields.pop("lease", None)
        return "KV/Put", fields

    def _delete(self):
        return "KV/DeleteRange", {"key": self._key(), **_some(
            self._random, range_end=self._end, prev_kv=lambda: True)}

    def _compare(self):
        target, field, value = self._random.choice([
            (0, "version", lambda: self._random.randint(-1, 3)),
            (1, "create_revision", self._revision), (2, "mod_revision", self._revision),
            (3, "value", lambda: self._random.choice(VALUES)), (4, "lease", self._lease_id)])
        return {"key": self._key(), "target": target, "result": self._random.randint(0, 3),
                field: value(), **_some(self._random, range_end=self._end)}

    def _operation(self, depth):
        kind = self._random.choice(["range", "put", "put", "delete_range"] +
                                   (["txn"] if depth < 2 else []))
        if kind == "txn":
            return {"request_txn": self._txn(depth + 1)[1]}
        make = {"range": self._range, "put": self._put, "delete_range": self._delete}[kind]
        return {f"request_{kind}": make()[1]}

    def _txn(self, depth=0):
        several = lambda make, most: [make() for _ in range(self._random.randint(0, most))]
        return "KV/Txn", {"compare": several(self._compare, 2),
                          "success": several(lambda: self._operation(depth), 4),
                          "failure": several(lambda: self._operation(depth), 3)}

    def _compact(self):
        return "KV/Compact", {"revision": self._revision()}

    def _lease_id(self):
        return self._random.choice(LEASES)

    def _lease(self):
        return self._random.choice([
            lambda: ("Lease/LeaseGrant", {"ID": self._lease_id(),
                                          "TTL": self._random.choice([600, 700, 9000000001])}),
            lambda: ("Lease/LeaseRevoke", {"ID": self._lease_id()}),
            lambda: ("Lease/LeaseTimeToLive", {"ID": self._lease_id(), "keys": True}),
            lambda: ("Lease/LeaseLeases", {})])()
