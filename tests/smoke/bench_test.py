# SPDX-License-Identifier: Apache-2.0
"""firn bench reports every row for every engine and cleans up after itself."""
import html.parser
import json
import os
import pathlib
import signal
import subprocess

PROGRAM = os.environ["FIRN_BENCH_PROGRAM"]
SECONDS_MAX = 240
TINY = ["--reads", "300", "--syncs", "10", "--minutes", "0.01", "--repeats", "1",
        "--cache-mib", "16", "--memtable-mib", "1"]
# Rows that each family must have. LMDB has no compaction.
ROWS = {
    "sync": ["fillsync", "fillsync on a busy core"],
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


def run(*arguments: str | pathlib.Path) -> subprocess.CompletedProcess[str]:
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


def test_every_engine_has_every_row(scratch, tmp_path):
    done = run(*TINY, "--entries", "3000", "--threads", "2", "--data", scratch,
               "--json", tmp_path / "rows.json", "--html", tmp_path / "rows.html",
               "--markdown", tmp_path / "rows.md")
    assert done.returncode == 0, done.stdout + done.stderr
    report = json.loads((tmp_path / "rows.json").read_text("utf-8"))
    engines = report["options"]["engines"]
    assert sorted(report["versions"]) == sorted(engines)
    assert "firn" in engines
    for missing in {"rocksdb", "leveldb", "lmdb"} - set(engines):
        assert f"built without {missing}" in done.stderr
    runs = {(run["engine"], run["threads"], run["family"], run["row"]): run["figures"]
            for run in report["runs"]}
    for engine in engines:
        for family, rows in ROWS.items():
            for row in rows:
                if row.split()[-1] in ("compact", "compacted") and engine == "lmdb":
                    continue
                check_row(runs, (engine, 2, family, row))
    markdown = (tmp_path / "rows.md").read_text("utf-8")
    for row in report["rows"]:
        for text in (done.stdout, markdown):
            assert row["row"] in text
        if len(engines) > 1 and "better_peer" in row and "firn" in row["engines"]:
            assert row["ratio"] > 0
    assert "| fillseq | us/op | " in markdown
    page = Tags()
    page.feed((tmp_path / "rows.html").read_text("utf-8"))
    assert page.counts["svg"] > 5
    assert page.loads == []
    assert "script" not in page.counts


def test_default_options_rows_report_every_figure_beside_both_rocksdb_configurations(
        scratch, tmp_path):
    done = run("--default-options", "--scale", "0.001", "--repeats", "1", "--data", scratch,
               "--json", tmp_path / "rows.json", "--html", tmp_path / "rows.html")
    assert done.returncode == 0, done.stdout + done.stderr
    report = json.loads((tmp_path / "rows.json").read_text("utf-8"))
    rocks = {"rocksdb", "rocksdb-blob"} if "rocksdb" in report["versions"] else set()
    for engine in rocks:
        assert f"{engine} {report['versions']['rocksdb']}" in done.stdout
    assert ([(row["family"], int(row["set"].split("+")[1]), row["row"], row["main_figure"])
             for row in report["rows"]]
            == [(family, size, *row) for family, (sizes, rows) in DEFAULT_OPTIONS_ROWS.items()
                for size in sizes for row in rows.items()])
    counts_writes = report["facts"]["file system"] != "tmpfs"
    for row in report["rows"]:
        medians = {engine: spread["median"] for engine, spread in row["engines"].items()}
        assert set(medians) == {"firn", *rocks}, row
        if counts_writes or "writ" not in row["main_figure"]:
            assert min(medians.values()) > 0, row
        if rocks:
            assert medians[row["better_peer"]] == min(map(medians.get, rocks)), row
    for one in report["runs"]:
        entries = int(one["set"].split("x")[0])
        if one["main_figure"] == "us_per_op":
            key = (one["engine"], one["set"], one["family"], one["row"])
            check_row({key: one["figures"]}, key)
            assert one["figures"]["mb_per_second"] > 0, key
            assert (one["figures"]["operations"]
                    == (3 * entries if one["family"] == "blobs" else entries)), key


def test_whole_machine_rows_report_every_figure(scratch, tmp_path):
    done = run("--whole-machine", "--scale", "0.002", "--minutes", "0.01", "--repeats", "1",
               "--data", scratch, "--json", tmp_path / "rows.json",
               "--html", tmp_path / "rows.html")
    assert done.returncode == 0, done.stdout + done.stderr
    report = json.loads((tmp_path / "rows.json").read_text("utf-8"))
    rows = {}
    for row in report["rows"]:
        rows.setdefault(row["family"], {})[row["row"]] = row["main_figure"]
        assert set(row["engines"]) == {"firn", "rocksdb"} & set(report["versions"])
        if row["main_figure"] == "at_once":  # The module intercepts the calls of both engines.
            assert min(one["median"] for one in row["engines"].values()) > 0, row
    assert rows == WHOLE_MACHINE_ROWS
    for one in report["runs"]:
        assert one["figures"].get("found_share", 1) == 1, one


def check_row(runs, key):
    assert key in runs
    figures = runs[key]
    assert COSTS <= set(figures), key
    assert figures["us_per_op"] > 0, key
    if "p50_us" in figures:
        assert figures["p50_us"] <= figures["max_us"], key
    if "found_share" in figures and not key[3].startswith("D"):
        assert figures["found_share"] == (0 if "missing" in key[3] else 1), key


def test_larger_than_memory_uses_a_cgroup_or_reports_why_it_cannot(scratch, tmp_path):
    done = run(*TINY, "--larger-than-memory", "--entries", "2000", "--engines", "firn",
               "--data", scratch, "--json", tmp_path / "rows.json")
    report = json.loads((tmp_path / "rows.json").read_text("utf-8"))
    if done.returncode == 0:
        assert "fillrandom settled" in [row["row"] for row in report["rows"]]
    else:
        assert "cannot limit memory" in done.stderr
        assert report["rows"] == []


def test_earlier_runs_count_as_repeats(scratch, tmp_path):
    common = [*TINY[:-6], "--family", "sync", "--engines", "firn", "--entries", "3000",
              "--data", scratch]
    first, both = tmp_path / "first.json", tmp_path / "both.json"
    assert run(*common, "--repeats", "1", "--json", first).returncode == 0
    done = run(*common, "--repeats", "1", "--add", first, "--json", both)
    assert done.returncode == 0, done.stderr
    assert "sync, 3000x16+100, 1 thread, 10 runs" in done.stdout
    alone = run(*common, "--repeats", "0", "--add", both)
    assert alone.returncode == 0, alone.stderr
    assert alone.stdout.split("\n\n")[1:] == done.stdout.split("\n\n")[1:]


def test_the_previous_release_takes_turns_in_its_own_program(tmp_path: pathlib.Path) -> None:
    program = tmp_path / "firn-bench"
    program.write_text(f'#!/bin/sh\necho "$2" >>"$0.jobs"\nexec {PROGRAM} "$@"\n')
    program.chmod(0o755)
    common = [*TINY, "--family", "sync", "--engines", "firn,previous", "--entries", "3000",
              "--data", str(tmp_path)]
    done = run(*common, "--previous", tmp_path, "--json", tmp_path / "runs.json")
    assert "ratio to previous" in done.stdout, done.stderr
    runs = json.loads((tmp_path / "runs.json").read_text("utf-8"))["runs"]
    assert [each["engine"] for each in runs if each["row"] == "fillsync"] == ["firn", "previous"] * 5
    assert (tmp_path / "firn-bench.jobs").read_text().split() == ["1", "3", "5", "7", "9"]
    assert "needs --previous" in run(*common).stderr
    program.unlink()
    assert f"cannot run {program}" in run(*common, "--previous", tmp_path).stderr


def test_html_plots_timelines_and_growth_and_escapes_labels(scratch, tmp_path):
    common = [*TINY[:-6], "--family", "sync", "--engines", "firn", "--data", scratch]
    path = tmp_path / "runs.json"
    assert run(*common, "--repeats", "1", "--json", path).returncode == 0
    report = json.loads((tmp_path / "runs.json").read_text("utf-8"))
    report["runs"] = [{**report["runs"][0], "set": name, "row": "<script>",
                       "seconds": [{"max_us": 1}]} for name in ("10x16+100", "99x16+100")]
    with open(path, "w", encoding="utf-8") as file:
        json.dump(report, file)
    done = run(*common, "--repeats", "0", "--add", path, "--html", tmp_path / "runs.html")
    assert done.returncode == 0, done.stderr
    page = (tmp_path / "runs.html").read_text("utf-8")
    assert "Growth: &lt;script&gt;" in page
    assert "maximum latency" in page
    assert "<script>" not in page


def test_add_rejects_incomparable_and_malformed_reports(scratch, tmp_path):
    common = ["--family", "sync", "--engines", "firn", "--repeats", "0", "--data", scratch]
    first = tmp_path / "first.json"
    made = run(*TINY, *common[:4], "--data", scratch, "--json", first)
    assert made.returncode == 0, made.stderr
    done = run(*common, "--add", first)
    assert done.returncode == 2
    assert "cache_bytes" in done.stderr
    with open(tmp_path / "junk.json", "w", encoding="utf-8") as file:
        file.write('{"runs": 1')
    for name, reason in (("junk.json", "is not a firn"), ("none.json", "cannot read")):
        done = run(*common, "--add", tmp_path / name)
        assert done.returncode == 2
        assert reason in done.stderr


def test_interrupt_reports_partial_results_and_cleans_up(scratch):
    with subprocess.Popen([PROGRAM, "--family", "classic", "--engines", "firn", "--data",
                           scratch], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True) as bench:
        for line in bench.stderr:  # The first line of progress.
            if "part 1 of" in line:
                break
        bench.send_signal(signal.SIGINT)
        out, err = bench.communicate(timeout=SECONDS_MAX)
        assert bench.returncode == 1, err
        assert "interrupted" in err
        assert "machine:" in out


def test_invalid_arguments_are_rejected():
    for arguments in (["--engines", "oracle"], ["--set", "12"], ["--threads", "0"], ["extra"]):
        done = run(*arguments)
        assert done.returncode == 2, arguments
        assert done.stdout == "", arguments
