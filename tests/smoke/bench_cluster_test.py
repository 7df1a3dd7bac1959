# SPDX-License-Identifier: Apache-2.0
"""firn bench cluster: its rows and its JSON are complete, and it leaves nothing behind."""
import json
import signal
import subprocess

from program import COMMAND_SECONDS_MAX, PROGRAM, try_run

FIGURES = {"operations_per_second", "keys_per_second", "p50_us", "p99_us", "p999_us", "max_us",
           "server_cpu_us_per_op", "client_cpu_us_per_op", "client_cpu_share", "resident_peak_mib",
           "written_bytes_per_op", "sync_p50_us", "sync_p99_us", "seconds", "missing"}
SMALL = ["--peer", "none", "--nodes", "1", "--keys", "1000", "--warm-up", "0"]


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


def test_missing_etcd_error_says_how_to_install_it(scratch):
    done = try_run("bench", "cluster", "--firn", "false", "--etcd", "/nowhere/etcd", "--data",
                   scratch)
    assert done.returncode == 1
    assert "apt-get install etcd-server" in done.stderr
