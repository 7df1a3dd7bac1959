# SPDX-License-Identifier: Apache-2.0
"""bench/rivals: each system runs its rows, and the verification notices wrong answers."""
import contextlib
import os
import pathlib
import runpy
import shutil
import signal
import subprocess
import sys
import tempfile

import pytest

from go_toolchain import find_go
from program import PROGRAM
from servers import FirnWithStubs
from waiting import SECONDS_MAX, until

SOURCE = pathlib.Path(__file__).resolve().parents[2] / "bench/rivals"
BUILD = pathlib.Path(PROGRAM).parents[1]


def measure(*flags):
    """Returns the cells of each table's rows, by the table's first heading."""
    output = subprocess.check_output(
        [sys.executable, SOURCE / "measure.py", f"--build={BUILD}", "--seconds=0.01", "--rounds=1",
         "--slices=2", "--keys-max=2000", "--firn-flags=--election-ticks 100",
         f"--nodejs={BUILD}/clients/node/package", *flags], text=True)
    assert "cores" in output and "journal" in output
    tables = [[[cell.strip() for cell in line.split("|")[1:-1]] for line in block.splitlines()]
              for block in output.split("\n\n") if block.startswith("|")]
    return {head[0]: rows for head, _, *rows in tables}


def test_firn_runs_every_row_of_its_libraries():
    rows = measure("--systems=firn", "--rows=libraries", "--seconds=0.3")["row"]
    assert [row[0] for row in rows] == [
        "python-gets", "python-gets-tuned", "get-asyncio", "transfers", "transfers-in-flight",
        "hot-transfers"]
    for *_, attempts, _, client_cpu, server_cpu, _, _ in rows:
        assert float(attempts) >= 1 and "0" not in (client_cpu, server_cpu)


def test_firn_and_the_floor_run_the_rows_of_shared_clusters():
    tables = measure("--systems", "firn", "floor", "--rows", "three-nodes", "put-tls")
    rates = {row[0].strip("`"): row[1:3] for row in tables["records a second"]}
    assert all(firn for firn, _ in rates.values())
    assert [name for name in rates if not rates[name][1]] == ["scan", "python-puts", "put-tls"]
    assert all(tables["median latency, in lone gets"][0])


def test_a_second_build_gets_a_ratio():
    rows = measure("--systems=firn", f"--before={PROGRAM}", "--rows=put-connections-1-node")["row"]
    assert [(row[1], bool(row[3])) for row in rows] == [("firn", False), ("before", True)]


def test_a_second_build_runs_only_its_blocking_clients(tmp_path):
    for name in ("firn", "firn-bench-threads", "firn-bench-transfers"):
        (tmp_path / name).write_text(
            f'#!/bin/sh\necho {name} $# >>{tmp_path}/started\nexec {BUILD}/bin/{name} "$@"\n')
        (tmp_path / name).chmod(0o755)
    rows = measure("--systems=firn", f"--before={tmp_path}/firn", "--before-clients", "--seconds=0.3",
                   "--rows", "get-1-node", "get-connections-1-node", "transfers-in-flight")["row"]
    assert [row[0] for row in rows if row[1] == "before"] == ["get-1-node", "transfers-in-flight"]
    assert [line for line in (tmp_path / "started").read_text().splitlines() if "bench" in line] == [
        "firn-bench-threads 3", "firn-bench-transfers 3"]


def test_promises_get_and_put():
    if not (BUILD / "clients/node/package/prebuilds").exists():
        pytest.skip("this build has no Node.js module")
    rows = measure("--systems=firn", "--rows=nodejs")["row"]
    assert [row[0] for row in rows] == ["get-promises", "put-promises"]


def test_mirrors_serve_the_reads_of_their_rows():
    tables = measure("--systems=firn", "--rows=mirror", "--slices=1")
    assert len(tables["row"]) == 9
    assert all(float(share.rstrip("%")) > 50 for _, share, _ in tables["mirrors"])


def test_every_call_between_zones_is_delayed():
    if os.geteuid() != 0 or not os.path.exists("/dev/net/tun"):
        pytest.skip("needs root to create network namespaces")
    rows = measure("--systems=firn", "--rows=zones", "--slices=1")["round trips between zones"]
    assert len(rows) == 7 and all(float(count) >= 1 for _, count in rows)


def test_zones_do_not_inherit_the_congestion_control_of_the_host():
    if os.geteuid() != 0 or not os.path.exists("/dev/net/tun"):
        pytest.skip("needs root to create network namespaces")
    with runpy.run_path(SOURCE / "zones.py")["Zones"]() as zones:
        route = subprocess.check_output([*zones.wrapper(0), "ip", "route", "get", zones.host(1)])
    assert b"congctl reno" in route


@pytest.mark.parametrize("number, send", [
    (signal.SIGTERM, os.kill), (signal.SIGHUP, os.kill), (signal.SIGINT, os.killpg)])
def test_a_signal_leaves_no_data_no_process_and_no_traceback(tmp_path, number, send):
    command = ["env", "--default-signal", sys.executable, SOURCE / "measure.py", f"--build={BUILD}",
               f"--data={tmp_path}", "--systems=firn", "--rows=python-gets", "--keys-max=10",
               "--seconds=3600"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
                          start_new_session=True) as bench:
        def has_process(*pattern):
            return not subprocess.run(["pgrep", "-g", str(bench.pid), *pattern], check=False).returncode

        try:
            until(lambda: has_process("-f", "python_calls.py"), "the client")
            send(bench.pid, number)
            assert bench.communicate(timeout=SECONDS_MAX)[1] == "measure.py: interrupted\n"
            assert bench.returncode == 1 and not list(tmp_path.iterdir())
            assert not has_process("-f", "python_calls.py|serve")
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(bench.pid, signal.SIGKILL)


@pytest.mark.parametrize("flags, message", [
    ("--data absent", "--data absent is not a writable folder"),
    ("--json absent/runs.json", "cannot write --json"), ("--json .", "cannot write --json"),
    ("--keys-max 500 --rows get-pipelined", "at least 800 for the row get-pipelined"),
    ("--keys-max 1000 --rows get compacting", "at least 1700 for the row compacting")])
def test_wrong_options_are_refused_before_any_run(tmp_path, flags, message):
    done = subprocess.run([sys.executable, SOURCE / "measure.py", *flags.split()], cwd=tmp_path,
                          capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (2, "") and message in done.stderr


def test_rivals_have_the_concurrency_of_firn():
    for name, row in runpy.run_path(SOURCE / "comparisons.py")["ROWS"].items():
        firn, *rivals = row.workload.values()
        if firn.command == ("firn-bench-threads",) and firn.clients == 1:
            assert row.request.split()[1:] == ["1", "1", "1"], name
        elif firn.command == ("firn-bench-mirror",) and rivals:  # One thread reads on each side.
            assert [rival.command for rival in rivals] == [("firn-bench-async",)], name
            assert row.request.split()[1] == "1", name
        else:
            assert all(rival.clients == firn.clients for rival in rivals), name
            assert not row.request or all(rival.command == firn.command for rival in rivals), name


def test_a_load_reports_its_new_member_and_no_ratio_without_compactions():
    tables = measure("--rows", "compacting", "joining",
                     "--firn-flags=--election-ticks 100 --auto-compaction false")
    [(_, at_rest, _, ratio, compactions, *_)] = tables["`compacting`"]
    assert at_rest and (ratio, compactions) == ("", "0")
    steps = tables["`joining`, Firn"]
    assert "lone gets; " in steps[-2][0]
    assert len(tables["threads running"]) == len(tables["threads queued"]) == len(steps)


def test_a_stall_in_one_step_reaches_the_pooled_p99():
    pooled_latencies = runpy.run_path(SOURCE / "latencies.py")["pooled_latencies"]
    steps = [[(1000, 40)], [(2000, 18), (70_000, 1), (90_000, 1)], [(1000, 40)]]
    assert pooled_latencies(steps) == {"p50_us": 1, "p99_us": 70, "max_us": 90}


@pytest.mark.parametrize("changes, seconds", [
    ({}, 0), ({"user_bytes_total": 9e6}, 2.2), ({"user_bytes_total": 9e6, "memtable_bytes": 1e6}, 0),
    ({"flushes_total": 2}, 0.45), ({"compactions_pending": 1}, 0.45)])
def test_a_turn_waits_only_if_firn_may_have_deferred_work(changes, seconds):
    seconds_until_work = runpy.run_path(SOURCE / "deferred_work.py")["seconds_until_work"]
    before = {"user_bytes_total": 8e6, "memtable_bytes": 5e6, "flushes_total": 1,
              "compactions_pending": 0}
    samples = [{f"firn_engine_{name}": value for name, value in metrics.items()}
               for metrics in (before, before | changes)]
    assert seconds_until_work(*samples, has_next_slice=False) == seconds
    assert seconds_until_work(*samples, has_next_slice=True) == (seconds if seconds < 2 else 0)


@contextlib.contextmanager
def client_that_must_fail(command, request, message):
    """The body runs between the client's first run and its verification."""
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True) as client:
        print(request, file=client.stdin, flush=True)
        assert client.stdout.readline(), client.stderr.read()
        yield
        assert message in client.communicate(timeout=SECONDS_MAX)[1]
        assert client.returncode == 1


@pytest.mark.parametrize("program, prefix", [("async", "w"), ("threads", "t")])
def test_a_wrong_value_fails_the_verification(tmp_path, program, prefix):
    key = f"{prefix}{999:015}"
    with FirnWithStubs(tmp_path) as node:
        node.put(b"has", b"a leader")
        command = [BUILD / f"bin/firn-bench-{program}", f"firn://{node.addresses['client']}", "1000", "8"]
        with client_that_must_fail(command, "0 put 1 1 1", f"wrong value for {key}"):
            node.put(key.encode(), node.get(key.encode()).value[::-1])


@pytest.mark.parametrize("lost", ["put", "transfer", "five-reads", "open-put"])
def test_a_step_that_writes_nothing_fails_the_verification(monkeypatch, lost):
    program = runpy.run_path(SOURCE / "python_steps.py")
    store = dict.fromkeys([b"%d" % number for number in range(5)], program["FIRST_VALUE"])

    def step(reads, writes):
        values = [store[key] for key in reads]
        store.update(writes)
        return values

    steps = dict.fromkeys(program["KEYS"], step) | {lost: lambda reads, _: step(reads, {})}
    monkeypatch.setattr(sys, "stdin", [f"0 {name}" for name in reversed(steps)])
    with pytest.raises(SystemExit, match="wrong values|last acknowledged value"):
        program["serve_runs"](steps, list(store))


@pytest.mark.parametrize("changes, message", [((1, 0), "off by 1"), ((1, -1), "do not match")])
@pytest.mark.parametrize("flags", [[], ["--in-flight"]])
def test_wrong_balances_fail_the_verification(tmp_path, changes, message, flags):
    with FirnWithStubs(tmp_path) as node, client_that_must_fail(
            [BUILD / "bin/firn-bench-transfers", f"firn://{node.addresses['client']}", "2", "1",
             *flags], 0.01, message):
        for key, change in zip((b"00000000", b"00000001"), changes):
            node.put(key, b"%d" % (int(node.get(key).value) + change))


@pytest.fixture(name="rivals", scope="module")
def _rivals():
    if not shutil.which("micromamba"):
        pytest.skip("the rivals come from conda-forge: install micromamba")
    find_go()  # install.sh needs it.
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)  # PostgreSQL may run as another user.
        subprocess.run([SOURCE / "install.sh", f"{folder}/rivals"], check=True)
        yield f"{folder}/rivals"


def test_installed_go_libraries_get_a_ratio(rivals):
    tables = measure(f"--rivals={rivals}", "--rows=go")
    assert {(name, system) for name, system, _, ratio, *_ in tables["row"] if ratio} == {
        *((name, library) for name in ("go-gets", "go-puts", "go-puts-grouped")
          for library in ("go-redis", "valkey-go")),
        ("go-gets", "etcd"), ("go-puts", "etcd"), ("go-transfers", "etcd"), ("go-transfers", "postgres")}
    assert all(ratio for *_, ratio in tables["records a second"])


@pytest.mark.parametrize("workload, changes, message", [
    ("records", {f"g{1:015}": None}, f"wrong value for g{1:015}"),
    ("transfers", {"00000000": 1}, "off by 1"),
    ("transfers", {"00000000": 1, "00000001": -1}, "do not match")])
def test_installed_go_program_verifies_the_store(tmp_path, rivals, workload, changes, message):
    with FirnWithStubs(tmp_path) as node, client_that_must_fail(
            [f"{rivals}/bin/firn-bench-go", f"firn://{node.addresses['client']}", "2", "1", workload,
             "firn"], "0 put 1 1 1", message):
        for key, change in changes.items():
            value = node.get(key.encode()).value
            node.put(key.encode(), b"%d" % (int(value) + change) if change else value[::-1])


def test_installed_rivals_get_a_ratio(rivals):
    rows = measure(f"--rivals={rivals}", "--rows=libraries", "--seconds=0.3")["row"]
    shared = measure(f"--rivals={rivals}", "--rows", "three-nodes", "one-node", "five-nodes", "tls",
                     "nodejs")["records a second"]
    zones = measure(f"--rivals={rivals}", "--rows=zones", "--slices=1")
    assert all(ratio for *_, ratio, _ in shared)
    assert all(all(row) for row in zones["round trips between zones"])
    assert [row[1] for row in rows if row[3]] == [
        "valkey", "valkey", "valkey", "postgres", "etcd", "postgres", "postgres"]
