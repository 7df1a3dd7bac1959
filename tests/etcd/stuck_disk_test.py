# SPDX-License-Identifier: Apache-2.0
"""A follower whose log cannot be synced."""
import concurrent.futures
import json
import pathlib
import urllib.error
import urllib.request
from typing import Any

import pytest

from hosts import Host, Site, start_firn
from waiting import SECONDS_MAX


def post(host: Host, path: str, token: str = "", **fields: object) -> Any:
    request = urllib.request.Request(f"http://{host.address}/v3/{path}", json.dumps(fields).encode(),
                                     {"Authorization": token} if token else {})
    with urllib.request.urlopen(request, timeout=SECONDS_MAX) as answer:
        return json.load(answer)


def test_it_renews_a_users_lease_while_its_reads_wait(site: Site, slow_files: pathlib.Path) -> None:
    hosts = site.cluster("abc")
    start_firn(hosts, "--heartbeat-interval=100", "--election-timeout=2000")
    statuses = {host: post(host, "maintenance/status") for host in hosts}
    stuck, other = (host for host, status in statuses.items()
                    if status["leader"] != status["header"]["member_id"])
    post(other, "lease/grant", ID=7, TTL=600)
    post(other, "auth/user/add", name="root", password="secret")
    post(other, "auth/user/grant", user="root", role="root")
    post(other, "auth/enable")
    token = post(stuck, "auth/authenticate", name="root", password="secret")["token"]
    slow_files.with_suffix(".stuck").touch()
    slow_files.symlink_to(stuck.directory.name)
    for _ in range(2):
        post(other, "kv/put", token, key="YQ==")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        read = pool.submit(post, stuck, "kv/range", token, key="YQ==")
        for _ in range(2):
            assert post(stuck, "lease/keepalive", token, ID=7)["result"]["TTL"] == "600"
        assert not read.done()
        slow_files.with_suffix(".stuck").unlink()
        assert read.result()["count"] == "1"
    with pytest.raises(urllib.error.HTTPError):
        post(stuck, "lease/keepalive", ID=7)
