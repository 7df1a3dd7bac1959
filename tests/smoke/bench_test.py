# SPDX-License-Identifier: Apache-2.0
"""firn bench reports every row for every engine and cleans up after itself."""
import html.parser
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "bench"))

import tables

PROGRAM = os.environ["FIRN_BENCH_PROGRAM"]
SECONDS_MAX = 240
TINY = ["--reads", "300", "--syncs", "10", "--minutes", "0.01", "--repeats", "1",
        "--cache-mib", "16", "--memtable-mib", "1"]
# Rows that each family must have. LMDB has no compaction.
ROWS = {
    "sync": ["fillsync"],
    "classic": ["fillseq", "fillseq settled", "fill100K", "fillrandom", "overwrite",
                "overwrite settled", "readrandom", "readmissing", "readhot", "seekrandom",
                "seekrandom+10", "seekrandom+100", "readseq", "readreverse", "compact",
                "readrandom compacted", "deleteseq", "deleterandom"],
    "rocksdb": ["revrange", "fwdrange", "multireadrandom", "overwritesome", "readwhilewriting",
                "fwdrangewhilewriting", "overwriteandwait"],
    "ycsb": ["load", "A", "B", "C", "D", "E", "F"],
    "ycsb-1k": ["load", "A", "B", "C", "D", "E", "F"],
    "daily": ["sustained overwrite", "long cursor under writes", "space after deleting 90 %",
              "queue"],
    "open": ["open after kill -9", "open after close"],
}
SETTLED = {"put settled": "us_per_op", "put, bytes written": "write_amplification",
           "put, space": "space_amplification"}
JSON = ([1000, 6000, 100_000, 1_000_000], {**SETTLED, "get": "us_per_op", "scan": "us_per_op"})
# The value size of each data set, and the main figure of each row.
DEFAULT_OPTIONS_ROWS = {
    "blobs": ([32768], SETTLED),
    "json-lz4": JSON,
    "json-zstd": JSON,
    "flushes": ([224, 224], {"flush every 50 KB": "written_mib"}),
    "cold-keyspace": ([224], {"update its neighbors": "written_mib"}),
}
SLOWED = {"put settled": "mb_per_second"}
WHOLE_MACHINE_ROWS = {
    "ceiling": {"put settled": "mb_per_second", "put, CPU of the writer": "cpu_seconds",
                "put, CPU of all background threads": "cpu_seconds",
                "put, CPU of the busiest of them": "cpu_seconds"},
    "cores": {**SLOWED, "put, threads that compress": "at_once"},
    "slow-disk": {**SLOWED, "put, requests in flight": "at_once"},
    "writers": {"put": "us_per_op"},
    "cold": {"get": "us_per_op", "MultiGet of 32": "us_per_op",
             "MultiGet of 32, in single gets": "single_gets", "seek+10": "us_per_op",
             "seek+10000": "us_per_op"},
    "tail": {"peak": "mb_per_second", "put at 80 % of peak": "p999_us",
             "get at 80 % of peak": "p999_us", "put at 60,000 op/s": "p999_us",
             "get at 60,000 op/s": "p999_us"},
    "steady": {"put": "mb_per_second", "put, slowest second": "slowest_over_mean",
               "put, slowest among its neighbors": "slowest_over_mean"},
}
COSTS = {"us_per_op", "ops_per_second", "cpu_us_per_op", "rss_mib", "rss_peak_mib", "seconds"}


def run(*arguments):
    return subprocess.run([PROGRAM, *arguments], stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, timeout=SECONDS_MAX, check=False)


class Tags(html.parser.HTMLParser):
    """Counts a page's tags and collects its external resources."""

    def __init__(self):
        super().__init__()
        self.counts = {}
        self.loads = []

    def handle_starttag(self, tag, attrs):
        self.counts[tag] = self.counts.get(tag, 0) + 1
        self.loads += [value for name, value in attrs if name in ("src", "href")]


class Bench(unittest.TestCase):
    def setUp(self):
        self.parent = tempfile.TemporaryDirectory()
        self.data = os.path.join(self.parent.name, "data")

    def tearDown(self):
        if os.path.exists(self.data):
            self.assertEqual(os.listdir(self.data), [])
        self.parent.cleanup()

    def path(self, name):
        return os.path.join(self.parent.name, name)

    def read(self, name):
        with open(self.path(name), encoding="utf-8") as file:
            return file.read()

    def test_every_engine_has_every_row(self):
        done = run(*TINY, "--entries", "3000", "--threads", "2", "--data", self.data,
                   "--json", self.path("rows.json"), "--html", self.path("rows.html"),
                   "--markdown", self.path("rows.md"))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        report = json.loads(self.read("rows.json"))
        engines = report["options"]["engines"]
        self.assertEqual(sorted(report["versions"]), sorted(engines))
        self.assertIn("firn", engines)
        for missing in {"rocksdb", "leveldb", "lmdb"} - set(engines):
            self.assertIn(f"built without {missing}", done.stderr)
        runs = {(run["engine"], run["threads"], run["family"], run["row"]): run["figures"]
                for run in report["runs"]}
        for engine in engines:
            for family, rows in ROWS.items():
                for row in rows:
                    if row.split()[-1] in ("compact", "compacted") and engine == "lmdb":
                        continue
                    self.check_row(runs, (engine, 2, family, row))
        for row in report["rows"]:
            for text in (done.stdout, self.read("rows.md")):
                self.assertIn(row["row"], text)
            if len(engines) > 1 and "better_peer" in row and "firn" in row["engines"]:
                self.assertGreater(row["ratio"], 0)
        results = tables.updated(self.read("rows.md"), [self.read("rows.md")])
        self.assertIn("| fillseq | us/op | firn | ", results)
        self.assertNotRegex(results, r"(?m)^\|.*\d/\d")
        page = Tags()
        page.feed(self.read("rows.html"))
        self.assertGreater(page.counts["svg"], 5)
        self.assertEqual(page.loads, [])
        self.assertNotIn("script", page.counts)

    def test_default_options_rows_report_every_figure_beside_both_rocksdb_configurations(self):
        done = run("--default-options", "--scale", "0.001", "--repeats", "1", "--data", self.data,
                   "--json", self.path("rows.json"), "--html", self.path("rows.html"))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        report = json.loads(self.read("rows.json"))
        rocks = {"rocksdb", "rocksdb-blob"} if "rocksdb" in report["versions"] else set()
        for engine in rocks:
            self.assertIn(f"{engine} {report['versions']['rocksdb']}", done.stdout)
        self.assertEqual(
            [(row["family"], int(row["set"].split("+")[1]), row["row"], row["main_figure"])
             for row in report["rows"]],
            [(family, size, *row) for family, (sizes, rows) in DEFAULT_OPTIONS_ROWS.items()
             for size in sizes for row in rows.items()])
        counts_writes = report["facts"]["file system"] != "tmpfs"
        for row in report["rows"]:
            medians = {engine: spread["median"] for engine, spread in row["engines"].items()}
            self.assertEqual(set(medians), {"firn", *rocks}, row)
            if counts_writes or "writ" not in row["main_figure"]:
                self.assertGreater(min(medians.values()), 0, row)
            if rocks:
                self.assertEqual(medians[row["better_peer"]], min(map(medians.get, rocks)), row)
        for one in report["runs"]:
            entries = int(one["set"].split("x")[0])
            if one["main_figure"] == "us_per_op":
                key = (one["engine"], one["set"], one["family"], one["row"])
                self.check_row({key: one["figures"]}, key)
                self.assertGreater(one["figures"]["mb_per_second"], 0, key)
                self.assertEqual(one["figures"]["operations"],
                                 3 * entries if one["family"] == "blobs" else entries, key)

    def test_whole_machine_rows_report_every_figure(self):
        done = run("--whole-machine", "--scale", "0.002", "--minutes", "0.01", "--repeats", "1",
                   "--data", self.data, "--json", self.path("rows.json"),
                   "--html", self.path("rows.html"))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        report = json.loads(self.read("rows.json"))
        rows = {}
        for row in report["rows"]:
            rows.setdefault(row["family"], {})[row["row"]] = row["main_figure"]
            self.assertEqual(set(row["engines"]), {"firn", "rocksdb"} & set(report["versions"]))
            if row["main_figure"] == "at_once":  # The module intercepts the calls of both engines.
                self.assertGreater(min(one["median"] for one in row["engines"].values()), 0, row)
        self.assertEqual(rows, WHOLE_MACHINE_ROWS)
        for one in report["runs"]:
            self.assertEqual(one["figures"].get("found_share", 1), 1, one)

    def check_row(self, runs, key):
        self.assertIn(key, runs)
        figures = runs[key]
        self.assertLessEqual(COSTS, set(figures), key)
        self.assertGreater(figures["us_per_op"], 0, key)
        if "p50_us" in figures:
            self.assertLessEqual(figures["p50_us"], figures["max_us"], key)
        if "found_share" in figures and not key[3].startswith("D"):
            self.assertEqual(figures["found_share"], 0 if "missing" in key[3] else 1, key)

    def test_larger_than_memory_uses_a_cgroup_or_reports_why_it_cannot(self):
        done = run(*TINY, "--larger-than-memory", "--entries", "2000", "--engines", "firn",
                   "--data", self.data, "--json", self.path("rows.json"))
        report = json.loads(self.read("rows.json"))
        if done.returncode == 0:
            self.assertIn("fillrandom settled", [row["row"] for row in report["rows"]])
        else:
            self.assertIn("cannot limit memory", done.stderr)
            self.assertEqual(report["rows"], [])

    def test_earlier_runs_count_as_repeats(self):
        common = [*TINY[:-6], "--family", "sync", "--engines", "firn", "--entries", "3000",
                  "--data", self.data]
        first, both = self.path("first.json"), self.path("both.json")
        self.assertEqual(run(*common, "--repeats", "1", "--json", first).returncode, 0)
        done = run(*common, "--repeats", "1", "--add", first, "--json", both)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("sync, 3000x16+100, 1 thread, 10 runs", done.stdout)
        alone = run(*common, "--repeats", "0", "--add", both)
        self.assertEqual(alone.returncode, 0, alone.stderr)
        self.assertEqual(alone.stdout.split("\n\n")[1:], done.stdout.split("\n\n")[1:])

    def test_html_plots_timelines_and_growth_and_escapes_labels(self):
        common = [*TINY[:-6], "--family", "sync", "--engines", "firn", "--data", self.data]
        path = self.path("runs.json")
        self.assertEqual(run(*common, "--repeats", "1", "--json", path).returncode, 0)
        report = json.loads(self.read("runs.json"))
        report["runs"] = [{**report["runs"][0], "set": name, "row": "<script>",
                           "seconds": [{"max_us": 1}]} for name in ("10x16+100", "99x16+100")]
        with open(path, "w", encoding="utf-8") as file:
            json.dump(report, file)
        done = run(*common, "--repeats", "0", "--add", path, "--html", self.path("runs.html"))
        self.assertEqual(done.returncode, 0, done.stderr)
        page = self.read("runs.html")
        self.assertIn("Growth: &lt;script&gt;", page)
        self.assertIn("maximum latency", page)
        self.assertNotIn("<script>", page)

    def test_add_rejects_incomparable_and_malformed_reports(self):
        common = ["--family", "sync", "--engines", "firn", "--repeats", "0", "--data", self.data]
        first = self.path("first.json")
        made = run(*TINY, *common[:4], "--data", self.data, "--json", first)
        self.assertEqual(made.returncode, 0, made.stderr)
        done = run(*common, "--add", first)
        self.assertEqual(done.returncode, 2)
        self.assertIn("cache_bytes", done.stderr)
        with open(self.path("junk.json"), "w", encoding="utf-8") as file:
            file.write('{"runs": 1')
        for name, reason in (("junk.json", "is not a firn"), ("none.json", "cannot read")):
            done = run(*common, "--add", self.path(name))
            self.assertEqual(done.returncode, 2)
            self.assertIn(reason, done.stderr)

    def test_interrupt_reports_partial_results_and_cleans_up(self):
        with subprocess.Popen([PROGRAM, "--family", "classic", "--engines", "firn", "--data",
                               self.data], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True) as bench:
            for line in bench.stderr:  # The first line of progress.
                if "part 1 of" in line:
                    break
            bench.send_signal(signal.SIGINT)
            out, err = bench.communicate(timeout=SECONDS_MAX)
            self.assertEqual(bench.returncode, 1, err)
            self.assertIn("interrupted", err)
            self.assertIn("machine:", out)

    def test_invalid_arguments_are_rejected(self):
        for arguments in (["--engines", "oracle"], ["--set", "12"], ["--threads", "0"], ["extra"]):
            done = run(*arguments)
            self.assertEqual(done.returncode, 2, arguments)
            self.assertEqual(done.stdout, "", arguments)


if __name__ == "__main__":
    unittest.main()
