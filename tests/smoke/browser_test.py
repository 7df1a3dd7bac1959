# SPDX-License-Identifier: Apache-2.0
"""The pages of a node and of `firn levels` in a real browser."""
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from firn_process import PROGRAM, run

BROWSER = shutil.which("chromium")


def seen(address):
    """Returns the page's DOM after four seconds of virtual time."""
    shown = subprocess.run(
        [BROWSER, "--headless", "--no-sandbox", "--disable-gpu", "--virtual-time-budget=4000",
         "--dump-dom", address], capture_output=True, text=True, timeout=120, check=True)
    return shown.stdout


@unittest.skipUnless(BROWSER, "there is no chromium: apt-get install chromium")
class Pages(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def test_node_page_shows_its_status(self):
        ready = self.folder / "ready"
        any_port = "127.0.0.1:0"
        with subprocess.Popen([PROGRAM, "serve", "--data", self.folder / "n", "--listen", any_port,
                               "--peer-listen", any_port, "--http-listen", any_port,
                               "--ready-file", ready], stderr=subprocess.DEVNULL,
                              stdout=subprocess.DEVNULL) as node:
            try:
                while not ready.exists():
                    self.assertIsNone(node.poll())
                    os.sched_yield()
                page = seen(f"http://{json.loads(ready.read_text('utf-8'))['http']}/")
            finally:
                node.terminate()
        self.assertIn("Ready; it leads the cluster.", page)
        self.assertIn("No writer waits.", page)
        self.assertIn("<td>leads</td>", page)

    def test_levels_are_drawn(self):
        lines = "put a 1\nput <b> 2\nflush\n"
        self.assertEqual(run("open", self.folder / "db", "--create", input=lines).returncode, 0)
        page = self.folder / "levels.html"
        self.assertEqual(run("levels", self.folder / "db", "--html", page).returncode, 0)
        text = seen(page.as_uri())
        self.assertIn("Level 0: 1 table,", text)
        self.assertIn('aria-label="L0_001.sst, level 0:', text)
        self.assertIn("keys &lt;b&gt; to a", text.replace("<b>", "&lt;b&gt;"))


if __name__ == "__main__":
    unittest.main()
