# SPDX-License-Identifier: Apache-2.0
"""--discovery-srv, with a name server of its own. The test runs this file in private network and
mount namespaces, where that server is the only one."""
import contextlib
import os
import pathlib
import re
import socket
import struct
import subprocess
import sys
import threading

import pytest

from pki import as_arguments, file_flags, issue
from servers import FirnAsEtcd, NotReady, in_network_namespace
from wire import Wire

A, SRV = 1, 33


def encode_name(name: str) -> bytes:
    return b"".join(bytes([len(label)]) + label.encode() for label in [*name.split("."), ""])


class NameServer:
    """mN.db.test is 127.0.1.N. Each answer lists a service's members in another order."""

    def __init__(self) -> None:
        self.services: dict[str, list[int | str]] = {}
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.bind(("127.0.0.1", 53))
        threading.Thread(target=self._serve, daemon=True).start()

    def _records(self, name: str, kind: int) -> list[bytes] | None:
        if host := re.fullmatch(r"m(\d)\.db\.test", name):
            return [bytes([127, 0, 1, int(host[1])])] if kind == A else []
        if kind != SRV or name not in self.services:
            return None
        members = self.services[name]
        members.append(members.pop(0))
        return [struct.pack(">HHH", 0, 0, 2380) + encode_name(f"m{n}.db.test") for n in members]

    def _serve(self) -> None:
        while True:
            query, client = self._socket.recvfrom(512)
            end = query.index(0, 12)
            name = re.sub(rb"[\0-\x1f]", b".", query[13:end]).decode()
            kind = int.from_bytes(query[end + 1:end + 3], "big")
            records = self._records(name, kind)
            head = struct.pack(">HHHI", 0x8583 if records is None else 0x8580, 1, len(records or []), 0)
            answers = [struct.pack(">HHHIH", 0xC00C, kind, 1, 0, len(data)) + data
                       for data in records or []]
            self._socket.sendto(query[:2] + head + query[12:end + 5] + b"".join(answers), client)


def member(n: int, scheme: str, *flags: str, waits: bool = False) -> FirnAsEtcd:
    """The second advertises its IP address, not the name in its record."""
    host = "127.0.1.2" if n == 2 else f"m{n}.db.test"
    return FirnAsEtcd(f"--name=infra{n}", "--discovery-srv=db.test", *flags,
                      f"--listen-peer-urls={scheme}://127.0.1.{n}:2380",
                      f"--initial-advertise-peer-urls={scheme}://{host}:2380", waits=waits)


def check_cluster(names: NameServer, service: str, scheme: str, *flags: str) -> None:
    with pytest.raises(NotReady, match=f"--discovery-srv: {service} has no SRV records"):
        member(1, scheme, *flags, waits=True)
    names.services[service] = [1, "2,x=m3"]
    with pytest.raises(NotReady, match="'m2,x=m3.db.test' is not a host name"):
        member(1, scheme, *flags, waits=True)
    names.services[service] = [1, 2, 3]
    with pytest.raises(NotReady, match="but not m4.db.test:2380"):
        member(4, scheme, *flags, waits=True)
    with contextlib.ExitStack() as stack:
        members = [stack.enter_context(member(n, scheme, *flags)) for n in (1, 2, 3)]
        for each in members:
            each.await_ready()
        names.services.clear()  # A restart does not need the records.
        members[0].stop()
        members[0].start()
        with Wire(members[0].address) as wire:
            listed = wire.call("Cluster/MemberList", {"linearizable": True})["members"]
        assert sorted((each["name"], *each["peerURLs"]) for each in listed) == [
            (f"infra{n}", f"{scheme}://m{n}.db.test:2380") for n in (1, 2, 3)]


def main(folder: pathlib.Path) -> None:
    (folder / "resolv.conf").write_text("nameserver 127.0.0.1\n")
    subprocess.run(["mount", "--bind", folder / "resolv.conf", "/etc/resolv.conf"], check=True)
    names = NameServer()
    check_cluster(names, "_etcd-server._tcp.db.test", "http")
    files = file_flags(issue(folder, "peer", "DNS:*.db.test,IP:127.0.1.2"), "peer-")
    check_cluster(names, "_etcd-server-ssl-events._tcp.db.test", "https",
                  "--discovery-srv-name=events", *as_arguments(files))


def test_members_find_each_other_in_dns(tmp_path: pathlib.Path) -> None:
    if os.getuid() != 0:
        pytest.skip("needs root to create a network namespace")
    subprocess.run(in_network_namespace(sys.executable, __file__, tmp_path), check=True, timeout=300)


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
