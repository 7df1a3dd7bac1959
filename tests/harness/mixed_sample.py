# SPDX-License-Identifier: Apache-2.0
"""All that a key can have, for the tests that follow Firn's advice: keyspaces with options, lifetimes,
counters and binary data. The library writes the sample to a directory or a URL, and the tests read
it from the output of `firn dump`. Its keys match the names in the manual and in --help."""
import base64
import json
import subprocess
import sys
import time

from waiting import LONG_SECONDS_MAX

DAY = 24 * 3600
NEVER, LEASED = 0, "leased"
# Maps (keyspace, key) to the value and its lifetime in seconds. Numbers are counters.
KEYS = {
    ("", b"counter"): (7, NEVER),
    ("", b"order:binary\xff"): (b"a\0\xff\\\n\n", NEVER),
    ("", b"order:count"): (12, 2 * DAY),
    ("", b"order:reserved"): (b"tea", 3 * DAY),
    ("", b"session:1"): (b"open", DAY),
    ("", b"user:guest"): (b"Gil", 4 * DAY),
    ("cache", b"page:1"): (b"<p>", 5 * DAY),
    ("orders", b"order:reserved"): (b"cake", NEVER),
    ("orders", b"total"): (-3, NEVER),
    ("sessions", b"admin"): (b"permanent", NEVER),
    ("sessions", b"ann"): (b"open", 6 * DAY),
    ("sessions", b"visits"): (41, DAY),
    ("sessions", b"\xff\xff\xff\xff\x01"): (b"reserved only outside of keyspaces", 6 * DAY)}
OPTIONS = {"cache": {"compression": "none", "expire_after_ms": 5000 * DAY}, "empty": {},
           "orders": {"compression": "zstd"}, "sessions": {"expire_after_ms": 6000 * DAY}}


def sample_writer(location):
    """The command that writes the sample."""
    return [sys.executable, "-B", __file__, str(location)]


def write_sample(location):
    """Uses another process, which is in the caller's network and leaves nothing open."""
    subprocess.run(sample_writer(location), check=True, timeout=LONG_SECONDS_MAX)


def contents(dump):
    """Maps (keyspace, key) to the value and its expiry, and (keyspace, None) to the options."""
    def take(row, field):
        if f"{field}_base64" in row:
            return base64.b64decode(row[f"{field}_base64"])
        return row[field].encode() if field in row else None

    found = {}
    for row in map(json.loads, dump.split("\n")[:-1]):
        keyspace, key = row.pop("keyspace", ""), take(row, "key")
        expiry = LEASED if "lease" in row else row.get("expires_at_ms", NEVER)
        found[keyspace, key] = row if key is None else (take(row, "value"), expiry)
    return found


class Lifetime:
    """Equals the expiry time of a key that was written with this lifetime during the test."""

    def __init__(self, seconds):
        self.seconds = seconds

    def __eq__(self, expiry):
        return isinstance(expiry, int) and -1 < time.time() + self.seconds - expiry / 1000 < min(
            self.seconds, 3600)

    def __repr__(self):
        return f"Lifetime({self.seconds})"


def sample_in(dump):
    """Checks that the dump has the whole sample. Returns that part, with its exact expiry times."""
    expected = {(name, None): options for name, options in OPTIONS.items()}
    for place, (value, lifetime) in KEYS.items():
        expected[place] = (b"%d" % value if isinstance(value, int) else value,
                           lifetime and Lifetime(lifetime))
    found = {place: entry for place, entry in contents(dump).items() if place in expected}
    assert found == expected, {place: (found.get(place), entry)
                               for place, entry in expected.items() if found.get(place) != entry}
    return found


def _write(database):
    keyspaces = {"": database, **{name: database.keyspace(name, compression=options.get("compression"))
                                  for name, options in OPTIONS.items()}}
    for (name, key), (value, lifetime) in KEYS.items():
        if isinstance(value, int):
            keyspaces[name].add(key, 1, expire_after=lifetime or None)
            keyspaces[name].add(key, value - 1)
        else:
            keyspaces[name].put(key, value, expire_after=lifetime or None)
    for name, options in OPTIONS.items():  # Last, so that the permanent keys stay permanent.
        if "expire_after_ms" in options:
            database.keyspace(name, expire_after=options["expire_after_ms"] / 1000)


if __name__ == "__main__":
    import firn

    with firn.open(sys.argv[1]) as opened:
        _write(opened)
