# SPDX-License-Identifier: Apache-2.0
"""Takes the README's picture: the live page of a real cluster under load, one of whose members
restarts. It takes two minutes, and needs chromium and the Python modules that ./dev test generates:

    FIRN_PROGRAM=build/program/bin/firn PYTHONPATH=clients/python:tests/harness:build/program/proto/python \\
      python3 tests/smoke/take_picture.py docs/live-page.png
"""
import concurrent.futures
import contextlib
import io
import math
import random
import sys
import tempfile
import time

from PIL import Image

from browser import Browser
from firn.v1 import kv_pb2
from servers import ANY_PORT, FirnWithStubs
from waiting import SECONDS_MAX

SECONDS = 65
BYTES_MAX = 150_000
PREFIXES = {b"orders/2026/": 8, b"orders/2025/": 4, b"users/": 5, b"sessions/": 2, b"carts/": 1}


def random_keys(count):
    return [prefix + b"%07d" % random.randrange(2_000_000)
            for prefix in random.choices(list(PREFIXES), list(PREFIXES.values()), k=count)]


def run_client(node, end):
    """Writes batches and reads keys, at a rate that swells and fades."""
    while time.monotonic() < end:
        keys = random_keys(25)
        node.kv.BatchWrite(kv_pb2.BatchWriteRequest(operations=[
            {"put": {"key": key, "value": random.randbytes(200)}} for key in keys]), timeout=SECONDS_MAX)
        for key in keys[:4]:
            node.get(key)
        time.sleep(0.02 + 0.008 * math.sin(time.monotonic() / 9))


@contextlib.contextmanager
def loaded_cluster(seconds):
    """Yields the leader once the load has run for `seconds`. The load goes on for ten more."""
    with contextlib.ExitStack() as stack:
        def start(name, directory, *arguments):
            return stack.enter_context(FirnWithStubs(
                directory, "--name", name, "--memtable", "8MiB", "--level0-tables", "4", *arguments,
                http=ANY_PORT, tick="100ms"))

        folders = [stack.enter_context(tempfile.TemporaryDirectory()) for _ in range(3)]
        leader = start("db1", folders[0])
        join = ("--join", leader.addresses["client"])
        start("db2", folders[1], *join)
        third = start("db3", folders[2], *join)
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor())
        clients = [pool.submit(run_client, leader, time.monotonic() + seconds + 10) for _ in range(4)]
        time.sleep(seconds / 2 - 5)
        third.kill()
        time.sleep(5)
        with FirnWithStubs(folders[2], "--name", "db3", "--memtable", "8MiB", *join, http=ANY_PORT,
                           tick="100ms"):
            time.sleep(seconds / 2)
            yield leader
        for client in clients:
            client.result()


def main(path):
    with (tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile,
          contextlib.closing(Browser(profile)) as browser, loaded_cluster(SECONDS) as leader):
        browser.emulate("light", height=2000)
        browser.call("Page.navigate", url=f"http://{leader.addresses['http']}/")
        browser.expect("#members tr:last-child", "MiB")
        browser.expect("#space", "orders/")
        bottom = browser.each("#panels", "e.getBoundingClientRect().bottom")[0]
        picture = Image.open(io.BytesIO(browser.screenshot(round(bottom) + 12))).convert("RGB")
    small = io.BytesIO()
    picture.quantize(128, dither=Image.Dither.NONE).save(small, "PNG", optimize=True)
    assert small.tell() < BYTES_MAX, small.tell()
    with open(path, "wb") as file:
        file.write(small.getvalue())


if __name__ == "__main__":
    main(sys.argv[1])
