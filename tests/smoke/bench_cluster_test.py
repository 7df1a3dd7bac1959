# SPDX-License-Identifier: Apache-2.0
"""firn bench cluster: its rows and its JSON are complete, and it leaves nothing behind."""
import json
import pathlib
import runpy
import signal
import subprocess

import pytest

from program import COMMAND_SECONDS_MAX, PROGRAM, try_run
from servers import ETCD

FIGURES = {"operations_per_second", "keys_per_second", "p50_us", "p99_us", "p999_us", "max_us",
           "server_cpu_us_per_op", "client_cpu_us_per_op", "client_cpu_share", "resident_peak_mib",
           "written_bytes_per_op", "sync_p50_us", "sync_p99_us", "seconds", "missing"}
SMALL = ["--peer", "none", "--nodes", "1", "--keys", "1000", "--warm-up", "0"]
parse_options = runpy.run_path(
    pathlib.Path(__file__).resolve().parents[2] / "bench/rivals/beside_etcd/options.py")["parse_options"]


def test_every_row_has_all_its_figures(scratch, tmp_path):
    done = try_run("bench", "cluster", *SMALL, "--workload", "put,get,batch,mixed", "--in-flight",
                   "1,8", "--seconds", "60", "--operations", "50", "--data", scratch, "--json",
                   tmp_path / "rows.json")
    assert done.returncode == 0, done.stdout + done.stderr
    with open(tmp_path / "rows.json", encoding="utf-8") as file:
        report = json.load(file)
    assert (set(report)
            == {"machine", "file_system", "versions", "options", "seed", "runs", "medians"})
    names = [f"{workload} {count}" for workload in ("put", "get", "batch", "mixed")
             for count in (1, 8)]
    assert [row["name"] for row in report["runs"]] == names
    assert [row["name"] for row in report["medians"]] == names
    for row in report["runs"]:
        figures = row["figures"]
        assert FIGURES <= set(figures), row["name"]
        assert row["errors"] == {}
        assert figures["missing"] == 0
        assert figures["operations_per_second"] > 0
        assert figures["p50_us"] <= figures["max_us"]
        assert row["name"] in done.stdout


def test_the_previous_build_takes_turns_with_this_one(scratch, tmp_path):
    words = ["bench", "cluster", *SMALL, "--workload", "put", "--in-flight", "1", "--operations", "5",
             "--data", scratch, "--previous", tmp_path]
    assert f"cannot run {tmp_path}/firn" in try_run(*words).stderr
    (tmp_path / "firn").write_text(f'#!/bin/sh\necho $1 >>{tmp_path}/started\nexec {PROGRAM} "$@"\n')
    (tmp_path / "firn").chmod(0o755)
    done = try_run(*words, "--repeats", "2", "--json", tmp_path / "rows.json")
    assert done.returncode == 0 and "ratio" not in done.stdout, done.stdout + done.stderr
    runs = json.loads((tmp_path / "rows.json").read_text())["runs"]
    assert [run["system"] for run in runs] == ["firn", "previous"] * 2
    assert (tmp_path / "started").read_text().count("serve") == 2


def test_a_node_that_was_killed_comes_back(scratch, tmp_path):
    done = try_run("bench", "cluster", *SMALL, "--workload", "restart", "--rounds", "1",
                   "--seconds", "0.1", "--data", scratch, "--json", tmp_path / "rows.json")
    assert done.returncode == 0, done.stdout + done.stderr
    with open(tmp_path / "rows.json", encoding="utf-8") as file:
        row, = json.load(file)["runs"]
    assert row["figures"]["restart_ms"] > 0


def test_etcd_api_workloads_run_after_a_failover(scratch, tmp_path):
    done = try_run("bench", "cluster", "--peer", "none", "--nodes", "3", "--api", "etcd",
                   "--workload", "failover,update,list,watch", "--rounds", "1", "--keys", "600",
                   "--in-flight", "2", "--watchers", "150", "--warm-up", "0", "--seconds", "0.2",
                   "--data", scratch, "--json", tmp_path / "rows.json")
    assert done.returncode == 0, done.stdout + done.stderr
    with open(tmp_path / "rows.json", encoding="utf-8") as file:
        rows = {row["name"]: row["figures"] for row in json.load(file)["runs"]}
    assert list(rows) == ["failover", "update 2", "list 2", "watch 150"]
    assert rows["failover"]["unavailable_ms"] > 0
    assert rows["watch 150"]["events_per_second"] > 0


def test_interrupt_reports_partial_results_and_cleans_up(scratch):
    arguments = [PROGRAM, "bench", "cluster", *SMALL, "--workload", "put", "--in-flight", "4",
                 "--seconds", "3600", "--data", scratch]
    with subprocess.Popen(arguments, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True) as bench:
        for line in bench.stderr:
            if "put 4" in line:
                break
        bench.send_signal(signal.SIGINT)
        rest = bench.stderr.read()
        assert bench.wait(COMMAND_SECONDS_MAX) == 1, rest
        assert "interrupted" in rest


def test_invalid_arguments_are_rejected():
    for arguments in (["--workload", "dance"], ["--nodes", "0"], ["extra"],
                      ["--batch", "9", "--keys", "8"]):
        done = try_run("bench", "cluster", *arguments)
        assert done.returncode == 2, arguments
        assert done.stdout == "", arguments


def test_etcd_gets_a_ratio_and_the_data_and_logs_can_be_kept(tmp_path):
    if not ETCD:
        pytest.skip("needs etcd")
    done = try_run("bench", "cluster", "--nodes", "3", "--etcd", ETCD, "--keys", "200", "--workload",
                   "get,failover,restart", "--in-flight", "1", "--rounds", "1", "--warm-up", "0",
                   "--seconds", "0.2", "--data", tmp_path, "--keep")
    assert done.returncode == 0, done.stdout + done.stderr
    assert [line.split()[1] for line in done.stdout.splitlines() if line.startswith("failover")] == [
        "firn", "etcd", "ratio"]
    for name in ("data", "log"):
        assert len(list(tmp_path.glob(f"firn-bench-*/*1/node[123]/{name}"))) == 6


def test_options_default_to_puts_and_gets_on_five_nodes():
    options = parse_options([])
    assert (options.nodes, options.measures_firn, options.baseline, options.target) == (
        5, True, "etcd", "leader")
    assert (options.workloads, options.in_flight) == (["get", "put"], [1, 64, 256, 1000])


def test_options_accept_the_released_spellings():
    options = parse_options(
        "--workload batch,failover --workload=get --in-flight 2,3 4 --firn off --distribution zipfian "
        "--target any --rate 5e3 --server-argument=--workers=2 --server-argument --log-segment=1MiB "
        "--data=".split())
    assert (options.workloads, options.in_flight) == (["batch", "failover", "get"], [2, 3, 4])
    assert (options.measures_firn, options.distribution, options.target, options.rate) == (
        False, "zipfian", "any", 5000)
    assert options.server_arguments == ["--workers=2", "--log-segment=1MiB"]
    assert options.directory == "/var/tmp"


@pytest.mark.parametrize("arguments, field, value", [
    ("--keep", "keep", True), ("--keep=true", "keep", True), ("--keep=off", "keep", False),
    ("--keep --nodes 3", "keep", True), ("--seed 0x10", "seed", 16), ("--seed 010", "seed", 8),
    ("--seed 0", "seed", 0), ("--in-flight 0X10,10", "in_flight", [16, 10]), ("--rate 0x10", "rate", 16)])
def test_options_accept_the_released_forms_of_values(arguments, field, value):
    assert getattr(parse_options(arguments.split()), field) == value


@pytest.mark.parametrize("arguments", [
    "--nodes 0", "--nodes ten", "--workload put,sing", "--in-flight 0", "--in-flight 1,,x",
    "--connections -1", "--seconds 0", "--rate -5", "--peer zookeeper", "--keys 0", "--keys 50",
    "--batch 129", "--key-bytes 3", "--peer none --firn false", "--nodes 1 --target follower",
    "--nodes 2 --workload failover", "--workload watch", "--colour red", "extra"])
def test_options_that_are_invalid_exit_with_2(arguments):
    with pytest.raises(SystemExit, match="2"):
        parse_options(arguments.split())


def test_options_have_a_help_text():
    done = try_run("bench", "cluster", "--help")
    assert done.returncode == 0
    for word in ("--in-flight", "--rate", "--peer", "Examples:", "etcd-server"):
        assert word in done.stdout


def test_missing_etcd_error_says_how_to_install_it(scratch):
    done = try_run("bench", "cluster", "--firn", "false", "--etcd", "/nowhere/etcd", "--data",
                   scratch)
    assert done.returncode == 1
    assert "apt-get install etcd-server" in done.stderr
