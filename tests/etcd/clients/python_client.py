# SPDX-License-Identifier: Apache-2.0
"""Exercises PyPI's etcd3: puts, ranges, a transaction, a watch, a lease, a lock. The
argument is the server's address."""
import sys

import etcd3

host, port = sys.argv[1].rsplit(":", 1)
client = etcd3.client(host=host, port=int(port))
client.put("a/1", "one")
client.put("a/2", "two")
assert [value for value, _ in client.get_prefix("a/")] == [b"one", b"two"]
succeeded, answers = client.transaction(
    compare=[client.transactions.value("a/1") == "one", client.transactions.version("a/3") == 0],
    success=[client.transactions.put("a/3", "three"), client.transactions.get("a/1")],
    failure=[])
assert succeeded and answers[1][0][0] == b"one"

events, cancel = client.watch_prefix("w/")
client.put("w/1", "seen")
client.delete("w/1")
assert type(next(events)).__name__ == "PutEvent"
assert type(next(events)).__name__ == "DeleteEvent"
cancel()

lease = client.lease(60)
client.put("leased", "x", lease=lease)
assert lease.remaining_ttl > 0 and lease.keys == [b"leased"]
lease.revoke()
assert client.get("leased")[0] is None

with client.lock("door", ttl=60) as lock:
    assert lock.is_acquired()
    assert not client.lock("door", ttl=60).acquire(timeout=0)
print("done")
