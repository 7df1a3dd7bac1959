# SPDX-License-Identifier: Apache-2.0
"""Steps for tests of nodes that share a join list, or return without their disks."""
import shutil
import urllib.error
import urllib.request

import firn
from ports import free_address
from waiting import SECONDS_MAX


def free_addresses(count):
    return [free_address() for _ in range(count)]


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
