# SPDX-License-Identifier: Apache-2.0
"""Steps for tests of nodes that share a join list, or return without their disks."""
import shutil
import socket
import urllib.error
import urllib.request

import firn
from waiting import SECONDS_MAX


def free_addresses(count):
    """Returns local addresses with ephemeral ports."""
    sockets = [socket.socket() for _ in range(count)]
    for one in sockets:
        one.bind(("127.0.0.1", 0))
    addresses = ["127.0.0.1:%d" % one.getsockname()[1] for one in sockets]
    for one in sockets:
        one.close()
    return addresses


def lose_disk(node):
    node.kill()
    shutil.rmtree(node.directory / "data")


def readiness(node):
    """Returns the response of /readyz."""
    try:
        answer = urllib.request.urlopen(f"http://{node.addresses['http']}/readyz",
                                        timeout=SECONDS_MAX)
    except urllib.error.HTTPError as refused:
        answer = refused
    with answer:
        return answer.read().decode()


async def write(endpoints, key):
    async with firn.Client(endpoints, timeout=SECONDS_MAX) as client:
        await client.Put(key=key, value=b"value")
        assert (await client.Get(key=key)).value == b"value"
