# SPDX-License-Identifier: Apache-2.0
"""Four zones with a delay between them. Each is a network namespace, whose TUN device leads to a
thread of this process. Unlike a proxy, that also delays TCP's handshakes. It needs no queueing
discipline, which small kernels lack. The namespaces are anonymous, so nothing outlives the run."""
import collections
import contextlib
import ctypes
import fcntl
import os
import select
import struct
import subprocess
import threading
import time

ZONES = 4  # One for each of three nodes, and one without a node.
NETWORK = "10.77.0"
CLONE_NEWNET = 0x40000000
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
MTU = 9000  # As between the zones of a cloud.
# A namespace inherits the host's congestion control. BBR paces a large response over the round trip,
# which added half a round trip to PostgreSQL's scan. Reno does not pace, and every kernel has it.
# CUBIC gives the same counts, because these links lose no packets, but a kernel may lack it.
CONGESTION_CONTROL = "reno"
_LIBC = ctypes.CDLL(None, use_errno=True)


class Loopback:
    """All nodes are on this machine's loopback."""

    def host(self, zone: int) -> str:
        return "127.0.0.1"

    def wrapper(self, zone: int) -> tuple[str, ...]:
        """Returns the words that make a command run in that zone."""
        return ()


class Zones(Loopback, contextlib.ExitStack):
    """Until it is closed, the thread that made it is in the last zone. Needs root."""

    def __init__(self) -> None:
        super().__init__()
        self.round_trip_seconds = 0.0  # Any thread may set it.
        self._namespaces: list[int] = []
        self._devices: list[int] = []
        self.callback(_LIBC.setns, self._open("/proc/thread-self/ns/net", os.O_RDONLY), CLONE_NEWNET)
        for zone in range(ZONES):
            self._add_zone(zone)
        ended, end = os.pipe()
        self.callback(os.close, ended)
        switch = threading.Thread(target=self._forward_packets, args=(ended,), daemon=True)
        switch.start()
        self.callback(switch.join)
        self.callback(os.close, end)

    def host(self, zone: int) -> str:
        return f"{NETWORK}.{zone + 1}"

    def wrapper(self, zone: int) -> tuple[str, ...]:
        return "nsenter", f"--net=/proc/{os.getpid()}/fd/{self._namespaces[zone]}"

    def _open(self, path: str, flags: int) -> int:
        self.callback(os.close, descriptor := os.open(path, flags))
        return descriptor

    def _add_zone(self, zone: int) -> None:
        if _LIBC.unshare(CLONE_NEWNET) != 0:
            raise SystemExit("the rows of zones need root, to create network namespaces")
        self._namespaces.append(self._open("/proc/thread-self/ns/net", os.O_RDONLY))
        self._devices.append(self._open("/dev/net/tun", os.O_RDWR))
        fcntl.ioctl(self._devices[-1], TUNSETIFF, struct.pack("16sH22x", b"zones", IFF_TUN | IFF_NO_PI))
        subprocess.run(["ip", "-batch", "-"], check=True, text=True, input=(
            f"link set lo up\naddress add {self.host(zone)}/24 dev zones\n"
            f"link set zones mtu {MTU} up\n"
            f"route replace {NETWORK}.0/24 dev zones congctl {CONGESTION_CONTROL}\n"))

    def _forward_packets(self, ended: int) -> None:
        packets = collections.deque[tuple[float, int, bytes]]()  # When each is due, and its device.
        while True:
            timeout = max(packets[0][0] - time.monotonic(), 0) if packets else None
            for device in select.select([ended, *self._devices], [], [], timeout)[0]:
                if device == ended:
                    return
                packet = os.read(device, MTU)
                is_ipv4, zone = packet[0] >> 4 == 4, packet[19] - 1  # The destination's last byte.
                if is_ipv4 and zone in range(ZONES):
                    due = time.monotonic() + self.round_trip_seconds / 2
                    packets.append((due, self._devices[zone], packet))
            while packets and packets[0][0] <= time.monotonic():
                os.write(*packets.popleft()[1:])
