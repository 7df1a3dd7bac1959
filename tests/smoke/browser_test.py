# SPDX-License-Identifier: Apache-2.0
"""The pages of a node and of `firn levels` in a real browser."""
import contextlib
import json
import pathlib
import shutil
import socket
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from typing import Any

import grpc
import pytest

from firn_process import run
from servers import ANY_PORT, SECONDS_MAX, FirnWithStubs

BROWSER = shutil.which("chromium")
KEY_CODES = {"Tab": 9, "Enter": 13, "Home": 36}


class Browser:
    """One Chromium tab, driven by the DevTools protocol on file descriptors 3 and 4."""

    def __init__(self, profile: str) -> None:
        self.socket, theirs = socket.socketpair()
        self.socket.settimeout(SECONDS_MAX)
        with theirs:
            self.process = subprocess.Popen(
                ["sh", "-c", 'exec "$@" 3<&0 4<&0', "sh", str(BROWSER), "--headless",
                 "--no-sandbox", "--disable-gpu", "--disable-background-networking",
                 "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
                 "--remote-debugging-pipe", f"--user-data-dir={profile}", "about:blank"],
                stdin=theirs.fileno(), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.received = b""
        self.header: dict[str, Any] = {"id": 0}
        tab = self.call("Target.createTarget", url="about:blank")
        self.header.update(self.call("Target.attachToTarget", flatten=True, **tab))

    def close(self) -> None:
        self.socket.close()  # Chromium exits when its pipe closes.
        self.process.wait(SECONDS_MAX)

    def call(self, method: str, **params: Any) -> Any:
        self.header["id"] += 1
        request = {**self.header, "method": method, "params": params}
        self.socket.sendall(json.dumps(request).encode() + b"\0")
        while True:
            while b"\0" not in self.received:
                chunk = self.socket.recv(1 << 16)
                assert chunk, "the browser exited"
                self.received += chunk
            message, self.received = self.received.split(b"\0", 1)
            reply = json.loads(message)
            if reply.get("id") == request["id"]:
                assert "result" in reply, reply
                return reply["result"]

    def evaluate(self, expression: str) -> Any:
        reply = self.call("Runtime.evaluate", expression=expression, returnByValue=True)
        assert "exceptionDetails" not in reply, reply
        return reply["result"].get("value")

    def each(self, selector: str, expression: str) -> Any:
        """Evaluates an expression of `e` for each matching element."""
        return self.evaluate(f"[...document.querySelectorAll({selector!r})].map(e => {expression})")

    def expect(self, selector: str, pattern: str) -> None:
        """Waits until the text of an element matches. Tabs separate the cells of a row."""
        deadline = time.monotonic() + SECONDS_MAX
        while not any(self.each(selector, f"RegExp({pattern!r}).test(e.innerText)")):
            assert time.monotonic() < deadline, (pattern, self.each("body", "e.innerText"))
            time.sleep(0.2)

    def press(self, *keys: str) -> None:
        for key in keys:
            for event in ("keyDown", "keyUp"):
                self.call("Input.dispatchKeyEvent", type=event, key=key,
                          windowsVirtualKeyCode=KEY_CODES[key], text="\r" if key == "Enter" else "")

    def emulate(self, theme: str, width: int = 1280, height: int = 900) -> None:
        self.call("Emulation.setEmulatedMedia",
                  features=[{"name": "prefers-color-scheme", "value": theme}])
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height,
                  deviceScaleFactor=1, mobile=False)

    def widths(self, selector: str) -> list[float]:
        """Returns each element's share of its parent's width, in ascending order."""
        return sorted(self.each(selector, "e.offsetWidth / e.parentNode.offsetWidth"))


@pytest.fixture(name="browser", scope="module")
def _browser() -> Iterator[Browser]:
    with (tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile,
          contextlib.closing(Browser(profile)) as browser):
        yield browser


@pytest.mark.skipif(not BROWSER, reason="chromium is not installed: apt-get install chromium")
class TestPages:
    @pytest.fixture(autouse=True)
    def _blank_page(self, browser: Browser, directory: str) -> Iterator[None]:
        self.browser, self.folder = browser, pathlib.Path(directory)
        browser.call("Page.navigate", url="about:blank")
        browser.emulate("light")
        with contextlib.ExitStack() as self.servers:
            yield

    def launch(self, *arguments: str, http: str = ANY_PORT) -> FirnWithStubs:
        return FirnWithStubs(tempfile.mkdtemp(dir=self.folder), "--etcd-listen", ANY_PORT,
                             *arguments, http=http, tick="100ms")

    def open_node(self, *arguments: str) -> FirnWithStubs:
        node = self.servers.enter_context(self.launch(*arguments))
        self.browser.call("Page.navigate", url=f"http://{node.addresses['http']}/")
        self.browser.expect("#members", "Leader")
        return node

    def expect_ready(self) -> None:
        # A test machine's disk may well be slow or nearly full.
        self.browser.expect("#health", r"^Healthy|^Degraded\s+(The|This node's) disk")

    def test_node_page_shows_requests_disk_and_levels(self) -> None:
        node, page = self.open_node("--auto-compaction", "false"), self.browser
        self.expect_ready()
        client = ("--node", node.addresses["client"])
        for keys in (range(999), [999]):
            lines = "".join(f"put secret{i:03} v\n" for i in keys)
            assert run("batch", *client, input=lines).returncode == 0
            assert run("flush", *client).returncode == 0
        with grpc.insecure_channel(node.addresses["etcd"]) as etcd:
            for _ in range(7):
                node.get(b"secret000")
                etcd.unary_unary("/etcdserverpb.KV/Range")(b"\n\6secret", timeout=SECONDS_MAX)
        urllib.request.urlopen(f"http://{node.addresses['etcd']}/v3/kv/range", b'{"key": "YQ=="}',
                               timeout=SECONDS_MAX).close()
        url = f"http://{node.addresses['http']}/api/v1/status?charts=true"
        with urllib.request.urlopen(url, timeout=SECONDS_MAX) as response:
            text = response.read().decode()
        assert "secret" not in text
        for kind, count in {"get": 7, "write": 2, "etcd range": 8}.items():
            assert json.loads(text)["recent"]["requests"][kind]["count"] == count
            page.expect("#requests tr", rf"^{kind}\t[\d.]+\t0\t[\d.]+ m?s\t[\d.]+ m?s")
        page.expect("#stalls", "No write stalls")
        disk = shutil.disk_usage(self.folder)
        assert page.widths("#disk-chart i")[0] == pytest.approx(
            disk.used / (disk.used + disk.free), abs=0.02)
        page.expect("#levels", rf"^L0\t{json.loads(text)['levels'][0]['tables']}\t")
        small, large = page.widths("#levels td:last-child i")
        assert small < 0.02
        assert large > 0.99

    def test_node_page_formats_figures_and_keeps_text_as_text(self) -> None:
        node, page = self.open_node(), self.browser
        url = f"http://{node.addresses['http']}/api/v1/status?charts=true"
        with urllib.request.urlopen(url, timeout=SECONDS_MAX) as response:
            status = json.load(response)
        status["members"][0]["client_address"] = "<u>db1</u>"
        status["health"]["problems"] = [{"reason": "<u>a</u>", "next_step": "`<u>b</u>`"}]
        status["recent"].update(seconds=30, stall_seconds={"level0": 6}, requests={
            "get": {"count": 45_000, "errors": 3, "p50_us": 250, "p99_us": 1_200_000}})
        page.press("Tab", "Enter")
        page.evaluate(f"show({json.dumps(status)})")
        page.expect("#requests", r"^get\t1,500\t3\t0.25 ms\t1.2 s")
        page.expect("#stalls", r"level 0 compaction \(20% of the time")
        page.expect("#members", "<u>db1</u>")
        assert page.each("u", "e.innerText") == []

    def test_node_page_supports_themes_keyboard_and_phones(self) -> None:
        self.open_node()
        page = self.browser
        background = "getComputedStyle(document.body).backgroundColor"
        light = page.evaluate(background)
        page.emulate("dark", width=360)
        page.expect("#theme", "Light theme")
        assert page.evaluate(background) != light
        assert page.evaluate("document.documentElement.scrollWidth") <= 360
        page.press("Tab", "Enter")
        page.expect("#state", "Paused")
        page.press("Enter", "Tab", "Enter", "Tab")
        assert page.evaluate(background) == light
        self.expect_ready()
        assert page.evaluate("document.activeElement.ariaLabel") == "Requests"

    def test_node_page_follows_an_outage(self) -> None:
        leader, page = self.open_node(), self.browser
        join = ("--join", leader.addresses["client"])
        second, third = (self.servers.enter_context(self.launch(*join)) for _ in range(2))
        page.expect("#members", r"2\tVoter\tUp to date.*\n3\tVoter\tUp to date")
        third.pause()
        for _ in range(20):
            leader.put(b"key", b"value")
        page.expect("#health", r"^Degraded[^]*Node 3 is not responding.\s+Check that it is running")
        page.expect("#members", r"3\tVoter\tNot responding\t2\d\t")
        third.resume()
        page.expect("#members", r"3\tVoter\tUp to date\t0\t")
        for follower in (second, third):
            follower.pause()
        page.expect("#health", "^No quorum[^]*firn status")
        leader.pause()
        page.expect("#state", "Stale")
        leader.kill()
        page.expect("#state", "Unreachable")
        page.expect("#panels.stale", "Members")
        joining = self.launch("--join", second.addresses["client"], http=leader.addresses["http"])
        self.servers.callback(joining.end)
        page.expect("#state", "Starting")
        assert page.each("#panels", "e.hidden") == [True]

    def test_levels_are_drawn_to_scale(self) -> None:
        lines = "".join(f"put k{i:03} v\n" for i in range(999)) + "flush\nput <b> 2\nflush\n"
        assert run("open", self.folder / "db", "--create", input=lines).returncode == 0
        file, page = self.folder / "levels.html", self.browser
        assert run("levels", self.folder / "db", "--html", file).returncode == 0
        page.call("Page.navigate", url=file.as_uri())
        page.expect(".lane", "Level 0: 2 tables,")
        small, large = page.widths(".table")
        assert small < 0.01
        assert large == pytest.approx(0.999, abs=0.001)
        page.press("Tab", "Tab", "Tab")
        page.expect("#about", r"^L0_\d+.sst, level 0:.* 1 entry,.* keys <b> to <b>$")
        page.each("#step", "e.focus()")
        page.press("Home")
        page.expect(".lane", "Level 0: 1 table,")
