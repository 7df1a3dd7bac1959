# SPDX-License-Identifier: Apache-2.0
"""Drives Chromium, which can reach nothing but this machine."""
import base64
import json
import os
import shutil
import socket
import subprocess
from typing import Any

from waiting import SECONDS_MAX, until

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
                 *(["--no-sandbox"] if os.geteuid() == 0 else []), "--disable-gpu", "--no-first-run",
                 "--disable-background-networking", "--disable-component-update", "--disable-sync",
                 "--disable-quic",
                 "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
                 "--remote-debugging-pipe", f"--user-data-dir={profile}", "about:blank"],
                stdin=theirs.fileno(), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.received = b""
        self.errors: list[Any] = []  # Uncaught exceptions, and violations of the page's policy.
        self.header: dict[str, Any] = {"id": 0}
        tab = self.call("Target.createTarget", url="about:blank")
        self.header.update(self.call("Target.attachToTarget", flatten=True, **tab))
        self.call("Log.enable")
        self.call("Runtime.enable")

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
            if (reply.get("method") == "Runtime.exceptionThrown"
                    or reply.get("params", {}).get("entry", {}).get("source") == "security"):
                self.errors.append(reply)
            if reply.get("id") == request["id"]:
                assert "result" in reply, reply
                return reply["result"]

    def evaluate(self, expression: str) -> Any:
        reply = self.call("Runtime.evaluate", expression=expression, returnByValue=True,
                          awaitPromise=True)
        assert "exceptionDetails" not in reply, reply
        return reply["result"].get("value")

    def each(self, selector: str, expression: str) -> Any:
        """Evaluates an expression of `e` for each matching element."""
        return self.evaluate(f"[...document.querySelectorAll({selector!r})].map(e => {expression})")

    def expect(self, selector: str, pattern: str) -> None:
        """Waits until the text of an element matches. Tabs separate the cells of a row."""
        until(lambda: any(self.each(selector, f"RegExp({pattern!r}).test(e.innerText)")),
              lambda: f"{pattern} in {self.each('body', 'e.innerText')}", interval=0.2)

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

    def overlaps(self, selector: str) -> Any:
        """Returns the pairs of matching elements that cover each other."""
        boxes = self.each(selector, "[e.textContent, e.getBoundingClientRect().toJSON()]")
        return [(one, other) for i, (one, a) in enumerate(boxes) for other, b in boxes[:i]
                if min(a["right"], b["right"]) - max(a["left"], b["left"]) > 1
                and min(a["bottom"], b["bottom"]) - max(a["top"], b["top"]) > 1]

    def widths(self, selector: str) -> list[float]:
        """Returns each element's share of its parent's width, in ascending order."""
        return sorted(self.each(selector, "e.offsetWidth / e.parentNode.offsetWidth"))

    def screenshot(self, height: int) -> bytes:
        """Returns the top of the page as a PNG file."""
        clip = {"x": 0, "y": 0, "width": self.evaluate("innerWidth"), "height": height, "scale": 1}
        return base64.b64decode(
            self.call("Page.captureScreenshot", clip=clip, captureBeyondViewport=True)["data"])
