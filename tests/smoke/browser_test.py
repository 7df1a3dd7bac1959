# SPDX-License-Identifier: Apache-2.0
"""The pages of a node and of `firn levels` in a real browser."""
import base64
import contextlib
import hashlib
import json
import pathlib
import random
import re
import shutil
import socket
import tempfile
import urllib.request
from collections.abc import Iterator
from typing import Any

import grpc
import pytest

from browser import BROWSER, Browser
from database_sample import DatabaseCalls
from firn.v1 import cluster_pb2, kv_pb2
from firn_process import write_level0
from program import run
from servers import ANY_PORT, FirnWithStubs
from waiting import SECONDS_MAX

LABELS = ".chart text, .label, .tick"
# Markup, a direction override, control characters, invalid and valid UTF-8, and how they look.
HOSTILE = b"<u>\xe2\x80\xae\x1b\0\xff\xc3\xa9&amp;"
HOSTILE_SHOWN = r"<u>\xe2\x80\xae\x1b\x00\xffé&amp;"


def post(node: FirnWithStubs, path: str, **fields: Any) -> Any:
    with urllib.request.urlopen(f"http://{node.addresses['etcd']}/v3/{path}",
                                json.dumps(fields).encode(), SECONDS_MAX) as response:
        return json.load(response)


def write_table(node: FirnWithStubs, *prefixes: bytes) -> None:
    node.put(prefixes[0], b"")  # Waits for a leader.
    run("flush", "--node", node.addresses["client"])
    node.kv.BatchWrite(kv_pb2.BatchWriteRequest(operations=[
        {"put": {"key": prefix + b"%03d" % number, "value": random.randbytes(100)}}
        for prefix in prefixes for number in range(300)]), timeout=SECONDS_MAX)
    run("flush", "--node", node.addresses["client"])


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
        browser.errors.clear()
        with contextlib.ExitStack() as self.servers:
            yield
        assert browser.errors == []

    def launch(self, *arguments: str, http: str = ANY_PORT) -> FirnWithStubs:
        return FirnWithStubs(tempfile.mkdtemp(dir=self.folder), "--etcd-listen", ANY_PORT,
                             *arguments, http=http, tick="100ms")

    def open_node(self, *arguments: str) -> FirnWithStubs:
        node = self.servers.enter_context(self.launch(*arguments))
        self.open_page(node)
        return node

    def open_page(self, node: FirnWithStubs) -> None:
        self.browser.call("Page.navigate", url=f"http://{node.addresses['http']}/")
        self.browser.expect("#title", f"node {node.addresses['node']}$")
        self.browser.expect("#members", "Leader")

    def start_cluster(self, *arguments: str) -> list[FirnWithStubs]:
        first = self.servers.enter_context(self.launch(*arguments))
        join = ("--join", first.addresses["client"], *arguments)
        return [first, *(self.servers.enter_context(self.launch(*join)) for _ in range(2))]

    def open_levels(self, *tables: dict[str, str]) -> None:
        database, file = self.folder / "db", self.folder / "levels.html"
        write_level0(database, *tables)
        run("levels", database, "--html", file)
        self.browser.call("Page.navigate", url=file.as_uri())
        self.browser.expect(".lane", "Level 0")

    def expect_ready(self) -> None:
        # A test machine's disk may well be slow or nearly full.
        self.browser.expect("#health", r"^Healthy|^Degraded\s+(The|This node's) disk")

    def test_node_page_shows_keyspaces_and_transactions(self) -> None:
        node, page = self.open_node("--auto-compaction", "false"), self.browser
        page.expect("#transactions[hidden]", "")
        calls = DatabaseCalls(node)
        calls.call("Keyspace", configure={"keep_changes_for_ms": 3_600_000})
        keyspace = calls.open(HOSTILE)
        read = calls.read({"keyspace": keyspace, "prefix": b""})
        run("flush", "--node", node.addresses["client"])
        calls.commit(keyspace, *({"put": {"key": b"user/%03d" % number}} for number in range(300)))
        assert calls.refusal("Commit", read_sets=[read.read_set]) == "CONFLICT"
        run("flush", "--node", node.addresses["client"])
        page.expect("#transactions:not([hidden]) #conflicts", "^50% of attempts")
        page.expect("#keyspaces", "^1$")
        page.expect("#space .area", "^keyspace " + re.escape(HOSTILE_SHOWN))
        page.expect("#space .area", "^Change feed")
        page.expect(".label", ":user/000")

    def test_node_page_shows_requests_disk_and_levels(self) -> None:
        node, page = self.open_node("--auto-compaction", "false"), self.browser
        self.expect_ready()
        client = ("--node", node.addresses["client"])
        for keys in (range(999), [999]):
            lines = "".join(f"put secret{i:03} v\n" for i in keys)
            run("batch", *client, given=lines)
            run("flush", *client)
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
        page.expect(".lane", rf"^Level 0\s+{json.loads(text)['levels'][0]['tables']} tables")
        small, large = page.widths(".table")
        assert small < 0.02
        assert large > 0.98
        page.expect(".label", r"secret000\s+to")
        page.expect("#key-count", r"^(9\d\d|1,0\d\d)$")
        page.expect("#memory", r"^[\d.]+ [MG]iB$")
        page.expect("#cpu", r"\d%$")
        page.expect("#identity", r"^release \S+ · cluster \w+$")
        page.expect("#no-archive:not([hidden])", "No member reports an archive")
        page.expect("#memory-chart:has(path)", "")
        assert page.each("#memory-chart .value", "e.textContent")[-1].endswith("iB")
        assert len(page.each("#memory-chart .time", r"e.textContent.match(/^\d\d:\d\d/)[0]")) > 1
        assert page.overlaps(LABELS) == []

    def test_node_page_formats_figures_and_keeps_text_as_text(self) -> None:
        node, page = self.open_node(), self.browser
        url = f"http://{node.addresses['http']}/api/v1/status?charts=true"
        with urllib.request.urlopen(url, timeout=SECONDS_MAX) as response:
            status = json.load(response)
        status["recent"].update(seconds=30, stall_seconds={"level0": 6}, requests={
            "get": {"count": 45_000, "errors": 3, "p50_us": 250, "p99_us": 1_200_000}})
        with urllib.request.urlopen(url.replace("status?charts=true", "cluster"),
                                    timeout=SECONDS_MAX) as response:
            cluster = json.load(response)
        cluster["members"].append({**cluster["members"][0], "id": "2", "url": "javascript:alert(1)"})
        cluster["health"]["problems"] = [{"reason": "<u>a</u>\u202e", "next_step": "`<u>b</u>`"}]
        cluster["events"][0]["text"] = "<u>c</u>\n"
        page.press("Tab", "Enter")
        page.evaluate(f"import('./page/node_panels.js').then(m => m.showNode({json.dumps(status)}))")
        page.evaluate("import('./page/cluster_panels.js').then("
                      f"m => m.showCluster({json.dumps(cluster)}, {json.dumps(status)}))")
        page.expect("#requests", r"^get\t1,500\t3\t0.25 ms\t1.2 s")
        page.expect("#stalls", r"level 0 compaction \(20% of the time")
        page.expect("#problems", r"<u>a</u>\\xe2\\x80\\xae. <u>b</u>")
        page.expect("#events", r"<u>c</u>\\x0a")
        assert page.each("u, #members a", "e.innerText") == []

    def test_node_page_keeps_keys_names_and_ids_intact(self) -> None:
        node, page = self.open_node("--name", "<u>db\u202e1", "--auto-compaction", "false"), self.browser
        write_table(node, HOSTILE + b"/", b"plain/")
        closed = [self.servers.enter_context(socket.socket()) for _ in range(2)]
        for each in closed:
            each.bind(("127.0.0.1", 0))
        peer, client = (f"127.0.0.1:{each.getsockname()[1]}" for each in closed)
        node.cluster.AddMember(cluster_pb2.AddMemberRequest(
            node_id=2**63 - 25, peer_address=peer, client_address=client,
            directory_id="00000000000000d1"), timeout=SECONDS_MAX)
        page.expect("#members", rf"^Node 1\s+<u>db\\xe2\\x80\\xae1[^]*Node {2**63 - 25}\tLearner")
        page.expect("#space", "plain/")
        page.expect(".label", "plain/299")
        assert any(text.startswith(HOSTILE_SHOWN) for text in page.each("#space .key", "e.innerText"))
        assert any(f"keys {HOSTILE_SHOWN}/000 to" in text for text in page.each(".table", "e.ariaLabel"))
        assert page.each("u", "e.innerText") == []
        assert page.evaluate("(() => { try { document.body.innerHTML = '' } "
                             "catch { return 'refused' } })()") == "refused"
        page.evaluate("0")
        page.errors.clear()

    def test_node_page_shows_names_only_for_a_token(self) -> None:
        nodes, page = self.start_cluster("--auto-compaction", "false"), self.browser
        leader = nodes[0]
        write_table(leader, b"mine/", b"secret/")
        post(leader, "auth/role/add", name="root")
        post(leader, "auth/role/add", name="<u>ann")
        post(leader, "auth/role/grant", name="<u>ann",
             perm={"permType": "READ", "key": "bWluZS8=", "range_end": "bWluZTA="})  # mine/
        for user in ("root", "<u>ann"):
            post(leader, "auth/user/add", name=user, password="password")
            post(leader, "auth/user/grant", user=user, role=user)
        post(leader, "auth/enable")
        token = post(leader, "auth/authenticate", name="<u>ann", password="password")["token"]
        self.open_page(nodes[1])

        def enter(text: str) -> None:
            page.each("#token", "e.focus()")
            page.call("Input.insertText", text=text)
            page.press("Enter")

        page.expect("#viewer", "users are enabled")
        page.expect("#space", r"hidden\s+[\d.]+ KiB")
        assert "mine" not in page.evaluate("document.body.outerHTML")
        enter("wrong")
        page.expect("#viewer", "the token is invalid")
        enter(token)
        page.expect("#viewer", "<u>ann may read")
        page.expect("#space", "mine/")
        assert "secret" not in page.evaluate("document.body.outerHTML")
        assert token not in page.evaluate(
            "JSON.stringify([location, performance.getEntries(), localStorage, sessionStorage])")
        page.each("#logout", "e.click()")
        page.expect("#viewer", "users are enabled")
        assert "mine" not in page.evaluate("document.body.outerHTML")

    def test_node_page_supports_themes_keyboard_and_phones(self) -> None:
        self.open_node()
        page = self.browser
        background = "getComputedStyle(document.body).backgroundColor"
        light = page.evaluate(background)
        page.emulate("dark", width=360)
        page.expect("#theme", "Light theme")
        assert page.evaluate(background) != light
        page.expect("#rate-chart:has(path)", "")
        assert page.evaluate("document.documentElement.scrollWidth") <= 360
        assert page.overlaps(LABELS) == []
        page.press("Tab", "Enter")
        page.expect("#state", "Paused")
        page.press("Enter", "Tab", "Enter", "Tab")
        assert page.evaluate(background) == light
        self.expect_ready()
        assert page.evaluate("document.activeElement.ariaLabel") == "Members"

    def test_page_shows_the_archive_of_another_member(self) -> None:
        first, page = self.open_node(), self.browser
        join = ("--join", first.addresses["client"])
        self.servers.enter_context(self.launch(*join))  # Without a quorum, the archive would miss no write.
        archiver = self.servers.enter_context(self.launch(*join, "--archive", str(self.folder / "archive")))
        page.expect("#members", r"2\tFollower[^]*3\tFollower")
        page.expect("#archives", r"^Node 3\tArchiving\t[\d.]+ s\t\d+ s ago")
        page.expect("#archive-urls", "/archive$")
        archiver.kill()
        page.expect("#archives", "Not responding")
        page.expect("#problems", r"Archiving has stopped.*\s+Start node 3")

    def test_follower_shows_an_outage(self) -> None:
        (leader, second, third), page = self.start_cluster(), self.browser
        self.open_page(second)
        page.expect("#members", r"1\tLeader\t\w+\t0\t[^]*2.*\tFollower[^]*3\tFollower\t\w+\t0\t\S+\t\S+%")
        assert page.each("#members a", "e.href") == [
            f"http://{node.addresses['http']}/" for node in (leader, third)]
        third.pause()
        for _ in range(20):
            leader.put(b"key", b"value")
        page.expect("#health", r"^Degraded[^]*Node 3 is not responding.\s+Check that it is running")
        page.expect("#members", rf"3\s+{third.addresses['client']}\s+Voter\tNot responding\t2\d\t")
        page.expect("#events", r"\d\d:\d\d:\d\d\s+Node 3 stopped responding")
        third.resume()
        page.expect("#members", r"3\tFollower\t\w+\t0\t")
        page.expect("#events", "Node 3 is back")
        leader.kill()
        page.expect("#health", r"^Degraded[^]*Node 1 is not responding")
        page.expect("#events", r"Node [23] leads in term")
        page.expect("#members", rf"1\s+{leader.addresses['client']}\s+Voter\tNot responding\t–")
        third.kill()
        page.expect("#health", "^No quorum[^]*firn status[^]*Node 3 is not responding")
        page.expect("#raft", "^1 of 3 voters respond")
        assert len(page.each("#members a", "e.href")) == 2
        second.pause()
        page.expect("#state", "Stale")
        second.kill()
        page.expect("#state", "Unreachable")
        page.expect("#panels.stale", "Members")
        joining = self.launch("--join", third.addresses["client"], http=second.addresses["http"])
        self.servers.callback(joining.end)
        page.expect("#state", "Starting")
        assert page.each("#panels", "e.hidden") == [True]

    def test_levels_are_drawn_to_scale(self) -> None:
        self.open_levels({f"k{i:03}": "v" for i in range(999)}, {"<b>": "2"})
        page = self.browser
        page.expect(".lane", r"Level 0\s+2 tables,")
        small, large = page.widths(".table")
        assert small < 0.01
        assert large == pytest.approx(0.999, abs=0.001)
        page.press("Tab", "Tab", "Tab")
        page.expect("#about", r"^L0_\d+.sst, level 0:.* 1 entry,.* keys <b> to <b>$")
        page.each("#step", "e.focus()")
        page.press("Home")
        page.expect(".lane", r"Level 0\s+1 table,")

    def test_levels_show_size_and_keys_of_tables_with_one_range(self) -> None:
        self.open_levels(*({f"</script>\u202e{i:02}": random.randbytes(size).hex() for i in range(99)}
                           for size in (900, 90)))
        page = self.browser
        flat, tall = sorted(page.each(".table", "e.getBoundingClientRect().height"))
        assert tall / flat == pytest.approx(10, rel=0.3)
        page.expect(".label", r"^[\d.]+ KiB\s+</script>\\xe2\\x80\\xae00\s+to\s+</script>.*98$")

    def test_levels_stay_readable_with_thousands_of_tables(self) -> None:
        self.open_levels({"a": "1"})
        file, page = self.folder / "levels.html", self.browser
        # Puts 5,000 sorted and 200 overlapping tables into the page, and signs its script again.
        head, script, tail = re.split(r'(?<=<script type="module">)|(?=</script>)', file.read_text())
        steps, rest = script.removeprefix("const steps = ").split(";\n", 1)
        table = json.loads(steps)[0]["added"][0]
        added = [{**table, "name": f"L0_{i}.sst", "left": 0, "right": 1} for i in range(200)]
        added += [{**table, "name": f"L3_{i}.sst", "level": 3, "left": i / 5000, "right": (i + 1) / 5000,
                   "from": f"key{i:04}a", "to": f"key{i:04}z"} for i in range(5000)]
        script = f"const steps = {json.dumps([{'removed': [], 'added': added}])};\n{rest}"
        digest = base64.b64encode(hashlib.sha256(script.encode()).digest()).decode()
        file.write_text(re.sub("script-src '.*?'", f"script-src 'sha256-{digest}'", head) + script + tail)
        page.call("Page.reload")
        page.expect(".lane", r"Level 3\s+5,000 tables")
        for width in (360, 1280):
            page.emulate("light", width)
            page.expect(".tick", "key4999z")
            page.evaluate("new Promise(resolve => requestAnimationFrame(resolve))")
            assert len(page.each(".table", "0")) < 30
            assert page.overlaps(LABELS) == []
            assert page.evaluate("document.documentElement.scrollHeight") < 1000
        for _ in range(2):
            page.evaluate("[...document.querySelectorAll('.group')].at(-1).click()")
        page.evaluate("[...document.querySelectorAll('.table')].at(-1).focus()")
        page.expect("#about", "^L3_4999.sst, level 3:.* keys key4999a to key4999z$")
