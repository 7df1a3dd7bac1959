# SPDX-License-Identifier: Apache-2.0
"""./dev figures: what it makes of results, and when it refuses to measure. It runs no benchmark."""
import collections
import dataclasses
import os
import pathlib
import re
import runpy
import subprocess
import sys
import xml.etree.ElementTree as ElementTree

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT))

from bench.figures import __main__ as command, conditions, markdown, pages, record_sets, releases
from bench.figures.parts import EXTRA_PARTS, PARTS, Measured
from bench.figures.results import FiguresError, Result, Results, read_results, write_results
from bench.figures.runner import Runner

MACHINE = {"cpu": "Z80", "cores": 2, "memory_gib": 8, "file_system": "ext4", "system": "Debian",
           "journal": "with a journal"}
RIVALS = {"rocksdb": "11.1.0", "lmdb": "0.9.1", "etcd": "3.7.1", "kubernetes": "1.2.3",
          "valkey": "9.0.1", "postgres": "18.1", "redis": "8.0.1"}
RIVAL_ROWS = runpy.run_path(ROOT / "bench/rivals/comparisons.py")["ROWS"]


class Systems(dict):
    """Invents the runs that are asked for. In each, Firn is twice as good as its rival."""

    def __init__(self, figure):
        self._is_rate = figure.endswith("second")

    def __missing__(self, system):
        is_low = ("firn" in system) != self._is_rate
        return self.setdefault(system, [9, 10, 11] if is_low else [20, 20, 20])


class Figures(dict):
    def __missing__(self, figure):
        return self.setdefault(figure, Systems(figure))


@pytest.fixture
def results():
    made = {name: Result("1.0.0", "abc", "def", MACHINE, dict(RIVALS), part.full, 1,
                         collections.defaultdict(Figures)) for name, part in PARTS.items()}
    for name in ("discarding bucket", "MinIO", "no archive"):
        for figure in ("put_us", "put_cpu_us", "get_us"):
            made["archive"].runs[name][figure]["firn"] = [2 if name == "no archive" else 1]
    made["archive"].runs["1GB, new member"]["votes_s"]["firn"] = [4]
    for name, row in RIVAL_ROWS.items():
        for figure in ("operations_per_second", "server_cpu_us", "client_cpu_us",
                       "p50_over_reference", "round_trips", "p50_us", "p99_us", "bytes_per_record"):
            made["rivals"].runs[name][figure] = {
                system: Systems(figure)[system] for system in row.workload}
    return made


def rendered(folder: pathlib.Path, results: Results) -> dict[str, str]:
    return {path.name: text for path, text in pages.render(folder, results).items()}


def bold_ratios(files):
    """Returns each row of the full tables in which Firn is not clearly better, with those ratios."""
    return [(line.split("|")[1].strip(), *ratios) for line in files["results.md"].splitlines()
            if (ratios := re.findall(r"\*\*(.+?)\*\*", line))]


def losses(files):
    return dict(re.findall(r"(?s)<!-- figures: (\S+) -->(.*?)<!--", files["performance.md"]))[
        "losses"].strip().splitlines()[2:]


def test_the_pages_show_the_committed_results():
    results = read_results(ROOT / command.RESULTS)
    expected = {name: part.full for name, part in PARTS.items()}
    assert {name: result.sizes for name, result in results.items()} == expected, (
        "measure them with ./dev figures")
    for path, content in pages.render(ROOT, results).items():
        assert path.read_text("utf-8") == content


@pytest.mark.parametrize("current, name", [("1.0.0", "Firn 1.0.0"), ("1.1.0", "an earlier version")])
def test_only_figures_of_this_release_have_its_number(tmp_path, results, monkeypatch, current, name):
    (tmp_path / "CMakeLists.txt").write_text(f"project(firn VERSION {current} LANGUAGES CXX)")
    monkeypatch.setattr("bench.figures.origins.ROOT", tmp_path)
    files = rendered(tmp_path, results)
    assert all(name in files[page] for page in ("README.md", "performance.md", "results.md"))


def test_ratios_favor_the_lower_cost_and_the_higher_rate(tmp_path, results):
    files = rendered(tmp_path, results)
    for line in ("| put, synced to disk, µs | 10 | 20 | 2.0 | 20% |",
                 "| clientv3: gets a second | 20 | 10 | 2.0 | 20% |",
                 "| 1.3 GB: get | 2.0 | | 2.0 | 2.0 | | | 2.0 | 20% |"):
        assert line in files["results.md"]
    assert "| etcd 3.7.1 | 2.0× as fast |" in files["README.md"]
    assert "| RocksDB 11.1.0 with LZ4 | 50% of the space |" in files["README.md"]
    assert "| puts a second | 20 | 10 |" in files["performance.md"]
    assert bold_ratios(files) == losses(files) == []


def test_every_ratio_below_the_threshold_is_marked_even_if_its_mean_is_above(tmp_path, results):
    runs = results["records"].runs
    runs["models"]["get, hot: us"]["lz4-blob"] = [5]  # The better RocksDB counts.
    runs["shapes"]["get, hot: us"]["lz4"] = [10.9]
    runs["cities"]["get, hot: us"]["lz4"] = [11.1]
    results["pods"].runs["fast disk"]["events a second"]["etcd"] = [80]
    files = rendered(tmp_path, results)
    assert "| cached: get | 1.1 | **1.09** | 2.0 | 2.0 | 2.0 | **0.50** | 1.3 |" in files["results.md"]
    assert bold_ratios(files) == [("cached: get", "1.09", "0.50"), ("peak: events a second", "0.25")]


def test_the_performance_page_adds_the_worst_row_beside_each_system(tmp_path, results):
    results["engine"].runs["deleterandom settled"]["written_mib"]["rocksdb"] = [2]
    results["cluster"].runs["restart"]["restart_ms"]["etcd"] = [5]
    results["pods"].runs["fast disk"]["events a second"]["etcd"] = [80]
    results["pods"].runs["fast disk"]["updates a second"]["etcd"] = [40]
    assert losses(rendered(tmp_path, results)) == [
        "| random deletes | RocksDB 11.1.0 | 5.0× the bytes written |",
        "| restart after kill -9 | etcd 3.7.1 | 0.50× as fast |",
        "| Many pods, peak: events a second | etcd 3.7.1 | 0.25× as fast |"]


def test_generated_objects_do_not_flatter_the_headline_for_space(tmp_path, results):
    results["records"].runs["kubernetes"]["load and compaction: space / data"]["firn"] = [1]
    files = rendered(tmp_path, results)
    for page in ("README.md", "performance.md"):
        assert set(re.findall(r"(\d+)% of the space", files[page])) == {"50"}


def test_small_records_have_their_own_tables_and_means(tmp_path, results):
    for name in record_sets.SMALL_SETS:
        results["small-records"].runs[name]["load and compaction: space / data"]["lz4"] = [5]
    files = rendered(tmp_path, results)
    assert "with LZ4 | series | index | rows | hashes | mean |" in files["results.md"]
    assert bold_ratios(files) == [("space", *["0.50"] * len(record_sets.SMALL_SETS))]
    assert "Small records, beside" in files["performance.svg"]
    assert re.findall(r"on disk.* (\d+)%", files["README.md"]) == ["50"]


def beside_previous(files):
    """Returns the cells after each label."""
    block = re.search(r"(?s)<!-- figures: previous -->(.*?)<!--", files["results.md"])[1]
    return dict(re.findall(r"(?m)^\|[^|]+\| (.+?) (\|.*)$", block))


def test_the_previous_release_has_one_table_with_every_loss_but_is_no_rival(tmp_path, results):
    without = rendered(tmp_path, results)
    for part in [name for name, part in PARTS.items() if part.build_previous]:
        results[part].rivals["previous"] = "0.9.0"
    results["engine"].runs["readmissing"]["us_per_op"]["previous"] = [5, 5, 5]
    results["cluster"].runs["put 64"]["operations_per_second"]["previous"] = [20, 20, 20]
    results["rivals"].runs["get-threads"]["operations_per_second"]["previous"] = [4, 4, 4]
    files = rendered(tmp_path, results)
    rows = beside_previous(files)
    assert rows["measured"] == "| Firn | Firn 0.9.0 | ratio | spread |"
    assert rows["cached: get"] == "| | | 2.0 | 20% |"
    assert rows["64 in flight: puts a second"] == "| 20 | 20 | 1.00 | 0% |"
    assert rows["gets, with Firn's library on 64 threads"] == "| 20 | 4 | 5.0 | 0% |"
    assert rows["gets on 64 connections"] == "| 20 | | | |"
    assert bold_ratios(files) == [("The engine", "0.50")] and "get of a missing key, µs" in rows
    assert "get after the writes, µs" not in rows
    assert {label for labels in releases.SHOWN.values() for label in labels} <= set(rows)
    assert "results.md#beside-the-previous-release" in files["performance.md"]
    assert losses(files) == [] and files["README.md"] == without["README.md"]

    keep(results, "engine", rivals=RIVALS | {"previous": "0.8.0"})
    assert "get of a missing key, µs" not in beside_previous(rendered(tmp_path, results))


def test_the_previous_release_gets_its_own_store_of_pods_in_each_round(tmp_path, monkeypatch):
    def report(*words, last):
        turns.append((words[words.index("--data") + 1], [program.name for program in last]))
        return {"runs": []}

    turns, runner = [], Runner(tmp_path / "new", tmp_path, previous_server=tmp_path / "old")
    monkeypatch.setattr(runner, "report", report)
    monkeypatch.setattr(runner, "build_etcd", lambda: tmp_path / "etcd")
    monkeypatch.setattr(runner, "build_pods", lambda: tmp_path / "pods")
    monkeypatch.setattr("bench.figures.parts.version_of", lambda _: "3.7.1")
    PARTS["pods"].measure(runner, PARTS["pods"].full)
    assert turns == [(runner.data, ["firn", "etcd"]), (runner.data / "previous", ["previous"])] * 3
    assert (tmp_path / "previous").readlink() == tmp_path / "old/firn"


def test_a_loss_of_the_cluster_shows_on_every_page(tmp_path, results):
    results["rivals"].runs["get"]["operations_per_second"] |= {
        "valkey": [80], "postgres": [40], "floor": [200]}
    files = rendered(tmp_path, results)
    for line in ("| `get` | 20 | 80 | 40 | 200 | **0.25** | 0% |",
                 "| `scan` | 20 | | 10 | | 2.0 | 20% |",
                 "| `transfers` | 20 | | 10 | 10 | 2.0 | 20% |"):
        assert line in files["results.md"]
    assert "one at a time | Valkey 9.0.1 | 0.25× as fast |" in files["README.md"]
    assert "| gets, one at a time | 20 | 80 | 40 |" in files["performance.md"]
    assert "0.25×" in files["performance.svg"]
    assert losses(files) == [
        "| gets on three nodes, one at a time | PostgreSQL 18.1 | 0.50× as fast |",
        "| Three nodes, gets, one at a time | Valkey 9.0.1 | 0.25× as fast |"]


def test_ratios_of_the_cluster_are_paired(tmp_path, results):
    results["rivals"].runs["get"]["operations_per_second"] = {
        "firn": [50, 50, 100, 100, 100], "valkey": [50, 50, 50, 100, 100], "postgres": [1] * 5}
    files = rendered(tmp_path, results)
    assert "| `get` | 100 | 50 | 1 | | **1.00** |" in files["results.md"]
    assert "one at a time | Valkey 9.0.1 | 2.0× as fast |" not in files["README.md"]


def test_every_group_of_rivals_is_measured_and_nodejs_is_published(tmp_path, results, monkeypatch):
    def report(*words):
        arguments.extend(words)
        return {"versions": {}, "markdown": "", "runs": [{"system": "before"}] * ("--before" in words)}

    arguments, runner = [], Runner(tmp_path, tmp_path)
    monkeypatch.setattr(runner, "report", report)
    monkeypatch.setattr(runner, "install_rivals", lambda: tmp_path)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    assert PARTS["rivals"].measure(runner, {}).runs == [{"system": "previous"}]
    assert set(runpy.run_path(ROOT / "bench/rivals/comparisons.py")["GROUPS"]) <= set(arguments)
    page = rendered(tmp_path, results)["results.md"]
    assert "`get-promises`" in page and "`put-promises`" in page


def test_valkey_has_its_faster_go_library(tmp_path, results):
    results["rivals"].runs["go-gets"]["operations_per_second"] |= {"go-redis": [40], "valkey-go": [25]}
    results["rivals"].runs["go-puts"]["operations_per_second"] |= {"go-redis": [25], "valkey-go": [80]}
    page = rendered(tmp_path, results)["results.md"]
    assert "| `go-gets` | 20 | 40 | | 10 | **0.50** |" in page
    assert "| `go-puts` | 20 | 80 | | 10 | **0.25** |" in page


def test_round_trips_are_those_of_the_fastest_call_if_zones_were_measured(tmp_path, results):
    results["rivals"].runs["get-zones"]["round_trips"] = {"firn": [1.4, 1.02], "postgres": [2, 3]}
    assert "| a get | 1.0 | 2.0 |" in rendered(tmp_path, results)["results.md"]
    for name in [name for name, row in RIVAL_ROWS.items() if row.setup.has_zones]:
        del results["rivals"].runs[name]
    assert not any("between zones" in page for page in rendered(tmp_path, results).values())


def test_mirrors_and_joins_are_published_once_they_are_measured(tmp_path, results):
    runs = results["rivals"].runs
    runs["mirror-get"]["operations_per_second"]["firn"] = [700, 700, 700]
    runs["mirror-get-pipelined"]["operations_per_second"]["valkey"] = [40, 40, 40]
    runs["mirror-five-reads-zones"]["round_trips"]["firn"] = [2.4, 2.01]
    files = rendered(tmp_path, results)
    assert "up to a second old | Valkey 9.0.1 | 70× as fast |" in files["README.md"]
    assert "70× as fast as a lone get from Valkey, and 0.50× as fast as" in files["performance.md"]
    assert losses(files) == [
        "| A mirror, gets a second from C++, beside 64 gets in flight | Valkey 9.0.1 | 0.50× as fast |"]
    assert "joins a cluster with 1 GB of data in 4 s" in files["performance.md"]
    for line in ("| measured | Firn | Redis 8.0.1 |", "a quarter of the data, s | 4 |",
                 "| round trips for five reads in turn and a write | 9.0 | 2.0 |"):
        assert line in files["results.md"]
    del results["archive"].runs["1GB, new member"]
    for name in [name for name in runs if "mirror" in name]:
        del runs[name]
    for page in rendered(tmp_path, results).values():
        assert "join" not in page and "from a mirror" not in page and "Redis" not in page


def test_system_calls_are_shown_only_if_they_were_counted(tmp_path, results):
    results["rivals"].runs["put"]["system_calls"] = {"firn": [50], "postgres": [90]}
    assert re.findall("system calls.*", rendered(tmp_path, results)["results.md"]) == [
        "system calls of all nodes for a lone put | 50 | | 90 | |"]


def test_the_sets_are_made_again_only_if_one_is_missing(tmp_path, monkeypatch):
    def make(*words):
        made.append(out := words[-1])
        names = record_sets.SETS + record_sets.SMALL_SETS
        for path in [out] if out.suffix == ".bin" else [out / f"{name}.bin" for name in names]:
            path.parent.mkdir(exist_ok=True)
            path.touch()

    made, runner = [], Runner(tmp_path, tmp_path)
    monkeypatch.setattr(runner, "run", make)
    monkeypatch.setattr(record_sets, "installed", pathlib.Path)
    monkeypatch.setattr(record_sets, "DOWNLOADS", tmp_path / "downloads")
    runner.clear_data()
    for folder in (record_sets.provide_sets(runner, 1, 9), record_sets.DOWNLOADS):
        (folder / "series.bin").unlink()
    assert (record_sets.provide_sets(runner, 1, 9) / "series.bin").exists()
    made.clear()
    record_sets.provide_sets(runner, 1, 9)
    assert made == []


def test_a_gain_within_the_noise_is_marked(tmp_path, results):
    runs = results["pods"].runs["fast disk"]
    runs["on disk, MB"]["etcd"] = [11, 20, 20]
    runs["events a second"]["firn"] = [20, 10, 20]
    results["rivals"].runs["put"]["operations_per_second"]["postgres"] = [1, 1, 25]  # Not the fastest.
    assert bold_ratios(rendered(tmp_path, results)) == [
        ("disk, MB", "2.0"), ("peak: events a second", "2.0"), ("puts, one at a time", "2.0")]


def test_the_chart_adds_the_worst_row_and_cuts_nothing_off(tmp_path, results):
    results["cluster"].runs["restart"]["restart_ms"]["firn"] = [2000]
    chart = ElementTree.fromstring(rendered(tmp_path, results)["performance.svg"])
    assert {"A cluster, restart of a node after kill -9", "0.01×", "1/128"} <= set(chart.itertext())
    [worse] = chart.findall("*[@class='worse']")
    assert float(worse.get("x")) > float(chart.find("*[@class='grid']").get("d")[1:].split()[0])


def test_failed_requests_are_stated(tmp_path, results):
    results["cluster"].runs["put 64"]["failed"] = {"firn": [0, 3], "etcd": [0, 0]}
    page = rendered(tmp_path, results)["results.md"]
    assert re.findall(".* failed.", page) == ["In `put 64`, 3 requests to firn failed."]


@pytest.mark.parametrize("value, text", [
    (0, "0"), (0.009123, "0.00912"), (1.5, "1.50"), (3, "3"), (99.96, "100"), (40770.3, "40,800")])
def test_numbers_have_three_digits(value, text):
    assert markdown.number(value) == text


def test_no_ratio_is_rounded_to_zero():
    assert markdown.ratio(0.00314) == "0.003"
    assert markdown.ratio(1.099) == "1.09"


def test_only_the_text_between_markers_changes(tmp_path):
    page = tmp_path / "page.md"
    page.write_text(f"above\n{pages.marked('a', 'old')}\nbetween\n{pages.marked('b')}\nbelow\n")
    filled = pages.fill(page, {"b": "two", "a": r"one \1"})
    assert filled == ("above\n<!-- figures: a -->\n\none \\1\n\n<!-- end of figures -->\nbetween\n"
                      "<!-- figures: b -->\n\ntwo\n\n<!-- end of figures -->\nbelow\n")
    with pytest.raises(FiguresError, match="'b', which is no block"):
        pages.fill(page, {"a": ""})
    page.write_text(f"<!-- figures: a -->\nprose that lost its end marker\n{pages.marked('b')}\n")
    with pytest.raises(FiguresError, match="two lines once:\n<!-- figures: a -->"):
        pages.fill(page, {"a": "", "b": ""})


@pytest.mark.parametrize("change, what", [
    ({"sources": "other"}, "sources"), ({"machine": MACHINE | {"cores": 4}}, "machine"),
    ({"rivals": {"etcd": "3.7.2"}}, "etcd")])
def test_parts_of_different_origins_make_no_page(tmp_path, results, change, what):
    results["pods"] = dataclasses.replace(results["pods"], **change)
    with pytest.raises(FiguresError, match=f"records and pods differ in {what}"):
        pages.render(tmp_path, results)


def keep(results, part, **changes):
    results[part] = dataclasses.replace(results[part], is_kept=True, **changes)


def test_a_kept_part_has_its_version_and_machine_on_every_page(tmp_path, results):
    keep(results, "pods", version="0.9.0", sources="old", machine=MACHINE | {"cpu": "6502"})
    keep(results, "records", sources="before a fix")
    files = rendered(tmp_path, results)
    elsewhere = "on another machine: 2 cores (6502) with 8 GiB of memory."
    assert f"‡ Measured with Firn 0.9.0, {elsewhere}" in files["results.md"]
    for page in ("README.md", "performance.md", "performance.svg"):
        assert f"‡ Measured with an earlier release, {elsewhere}" in files[page]
        assert "† Measured with an earlier build of Firn 1.0.0." in files[page]
    for line in ("| 50% of the space † |", "| 50% of the peak RSS ‡ |", "| etcd 3.7.1 | 2.0× as fast |"):
        assert line in files["README.md"]
    assert "| cached: get † |" in files["results.md"] and "| 1.3 GB: get |" in files["results.md"]


@pytest.mark.parametrize("part", PARTS)
def test_every_figure_of_a_kept_part_has_a_mark(tmp_path, results, part):
    """A figure is that part's if it changes with the part's runs. Its table's head may have the mark."""
    def unmarked_lines():
        pages_text = (text for name, text in rendered(tmp_path, results).items() if name.endswith(".md"))
        return [line for text in pages_text for paragraph in text.split("\n\n")
                if not re.match(r"\|[^|]*† \|.*\n\|---", paragraph)
                for line in paragraph.splitlines() if "†" not in line and "small budget*" not in line]

    keep(results, part, sources="old")
    before = unmarked_lines()
    for figures in results[part].runs.values():
        for figure, systems in figures.items():
            for system in [system for system in systems if "firn" in system and figure != "failed"]:
                systems[system] = [value * 1.2 for value in systems[system]]
    assert unmarked_lines() == before


def test_a_kept_part_needs_the_same_rivals_and_one_of_few_origins(tmp_path, results):
    keep(results, "pods", rivals={"etcd": "3.7.0"})
    with pytest.raises(FiguresError, match="records and pods differ in etcd"):
        pages.render(tmp_path, results)
    for index, part in enumerate(("pods", "node", "load", "engine", "cluster")):
        keep(results, part, version=f"0.{index}.0", rivals=RIVALS)
    with pytest.raises(FiguresError, match="more than 4 versions or machines"):
        pages.render(tmp_path, results)


def test_a_figure_of_zero_makes_no_page(tmp_path, results):
    results["engine"].runs["fillsync"]["us_per_op"]["firn"] = [0]
    with pytest.raises(FiguresError, match="synced to disk.* measured nothing"):
        pages.render(tmp_path, results)


@pytest.mark.parametrize("name, version", [
    ("rocksdb", "7.8.3"), ("rocksdb", "110.1.0"), ("etcd", "3.4.23"), ("firn", "0.9.0")])
def test_other_versions_are_refused(name, version):
    assert Measured(RIVALS | {"firn": "1.0.0"}, []).checked_rivals("1.0.0") == RIVALS
    with pytest.raises(FiguresError, match=f"{version} instead of"):
        Measured(RIVALS | {name: version}, []).checked_rivals("1.0.0")


def test_only_the_products_sources_count(tmp_path):
    def commit(path):
        (tmp_path / path).parent.mkdir(exist_ok=True)
        (tmp_path / path).write_text(path)
        if path.startswith("src"):
            with pytest.raises(FiguresError, match="(?s)sources are modified.*src/"):
                conditions.require_committed_product(tmp_path)
        else:
            conditions.require_committed_product(tmp_path)
        conditions.git(tmp_path, "add", ".")
        conditions.git(tmp_path, "-c", "user.name=a", "-c", "user.email=a@b", "commit", "-m", path)
        return conditions.product_digest(tmp_path)

    conditions.git(tmp_path, "init", "-q")
    assert commit("src/a.cc") == commit("docs/a.svg") != commit("src/b.cc")


def test_a_busy_machine_and_a_full_disk_are_refused(monkeypatch):
    monkeypatch.setattr(os, "sync", lambda: None)  # It would wait for the files of other tests.
    conditions.require_quiet_machine(iter([2, 1, 0.05]).__next__)
    with pytest.raises(FiguresError, match="busy: other programs use 0.5 cores"):
        conditions.require_quiet_machine(lambda: 0.5)
    with conditions.undisturbed(lambda: 7):
        pass
    with pytest.raises(FiguresError, match="discarded"):
        with conditions.undisturbed(iter([7, 1e6]).__next__):
            pass
    with pytest.raises(FiguresError, match="needs 1000000 GB|is in memory"):
        conditions.require_disk(ROOT, 1e6)


def test_a_failed_benchmark_shows_the_end_of_its_output(tmp_path):
    with pytest.raises(FiguresError, match="(?s)exit 3 failed.*\nno luck$"):
        Runner(tmp_path, tmp_path).run("sh", "-c", "echo no luck >&2; exit 3")


def test_a_run_resumes_after_a_failure_and_measures_stale_parts_again(
        tmp_path, results, monkeypatch, capsys):
    pages.render(tmp_path, results)  # Invents all runs.
    measured, broken = [], {"pods"}

    def measure(name):
        measured.append(name)
        if name in broken:
            raise FiguresError("it broke")
        return Measured(RIVALS, [
            {"name": row, "system": system, "figures": {figure: value, "failed": 0}}
            for row, figures in results[name].runs.items() for figure, systems in figures.items()
            for system, values in systems.items() for value in values])

    def run(*parts, kept=()):
        measured.clear()
        programs = pathlib.Path(os.environ["FIRN_PROGRAM"]).parent
        command.run(parts, command.Measurement(tmp_path, programs, kept))
        return measured

    for name, part in PARTS.items():
        monkeypatch.setitem(PARTS, name, dataclasses.replace(
            part, measure=lambda *_, name=name: measure(name), trial={}))
    assert run("engine") == ["engine"]
    assert "not written until these parts are measured: records" in capsys.readouterr().out
    with pytest.raises(FiguresError, match="failed, and the others are saved: pods"):
        run()
    assert measured == [name for name in PARTS if name != "engine"]
    assert not (tmp_path / "docs").exists()
    broken.clear()
    (tmp_path / "README.md").write_text("A page without markers fails the rendering.")
    with pytest.raises(FiguresError, match="two lines once"):
        run()
    assert measured == ["pods"]
    (tmp_path / "README.md").unlink()
    assert run() == [] and run() == []
    assert (tmp_path / "bench/results.md").read_text("utf-8").count("| 2.0 | 20% |") > 50

    saved = read_results(tmp_path / command.RESULTS)
    saved["node"].sources = "older"
    saved["load"].machine["cores"] += 1
    saved["cluster"].sizes["keys"] += 1
    write_results(tmp_path / command.RESULTS, saved)
    (tmp_path / "progress.json").unlink()
    assert run() == ["load", "node", "cluster"]

    def kept_parts():
        return [name for name, part in read_results(tmp_path / command.RESULTS).items() if part.is_kept]

    monkeypatch.setattr(conditions, "product_digest", lambda _: "after a change")
    assert run(kept=list(PARTS)) == kept_parts() == []
    assert run(kept=["load", "pods"]) == [name for name in PARTS if name not in ("load", "pods")]
    assert kept_parts() == ["load", "pods"]
    assert "† Measured with an earlier build" in (tmp_path / "README.md").read_text("utf-8")
    assert run(kept=["load", "engine"]) == ["pods"] and kept_parts() == ["load"]
    monkeypatch.setitem(PARTS, "load", dataclasses.replace(PARTS["load"], trial={"runs": 9}))
    with pytest.raises(FiguresError, match="cannot keep load, which has no results at today's sizes"):
        run(kept=["load"])


def test_an_extra_part_writes_its_tables_and_no_page_waits_for_it(tmp_path, monkeypatch):
    monkeypatch.setitem(EXTRA_PARTS, "sustained", dataclasses.replace(
        EXTRA_PARTS["sustained"], measure=lambda *_: Measured({}, [], "| table |")))
    measurement = command.Measurement(tmp_path, pathlib.Path(os.environ["FIRN_PROGRAM"]).parent)
    assert measurement.missing() == list(PARTS)
    command.run(["sustained"], measurement)
    assert (tmp_path / "sustained.md").read_text() == "| table |"


@pytest.mark.parametrize("arguments, message", [
    (["nosuch"], "unknown part 'nosuch'"), (["--programs", "bin"], "--programs needs --trial"),
    (["--keep", "sustained"], "invalid choice"), (["--trial", "."], "needs a folder of its own")])
def test_wrong_arguments_are_refused(arguments, message):
    done = subprocess.run([sys.executable, "-m", "bench.figures", *arguments], cwd=ROOT,
                          capture_output=True, text=True, check=False)
    assert done.returncode == 2 and message in done.stderr
