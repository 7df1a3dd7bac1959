# SPDX-License-Identifier: Apache-2.0
"""`firn load` and `firn dump` as processes: pipes, signals, terminals, full disks and servers."""
import base64
import fcntl
import json
import os
import pty
import random
import re
import signal
import subprocess

import pytest

from program import PROGRAM, clean_environment, run
from servers import ETCD, Etcd, Firn
from waiting import SECONDS_MAX, until
from wire import Wire

PIPES = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TMPDIR", str(tmp_path))


@pytest.fixture(name="node")
def _node():
    with Firn(tick="10ms") as node:
        node.flags = ("--endpoints", node.addresses["client"])
        yield node


def start(*words, **options):
    return subprocess.Popen([PROGRAM, *words], env=clean_environment(), **{**PIPES, **options})


def firn(*words, given="", exit_code=0):
    """Returns standard output, or standard error for a failure."""
    done = run(*words, given=given, exit_code=exit_code)
    return done.stderr if exit_code else done.stdout


def lines_of(*rows):
    return "".join(json.dumps(row, separators=(",", ":")) + "\n" for row in rows)


def numbered(count, value_bytes):
    """A dump in key order, whose values do not compress much."""
    generator = random.Random(1)
    return lines_of(*({"key": f"k{number:06}", "value": base64.b64encode(
        generator.randbytes(value_bytes * 3 // 4)).decode()} for number in range(count)))


def shuffled(dump):
    lines = dump.splitlines(keepends=True)
    random.Random(2).shuffle(lines)
    return "".join(lines)


def test_a_bad_file_writes_nothing():
    bad = "id,n\n1,a\n2,b\n1,c\n"
    load = ("load", "-", "--key", "id", "--data", "db", "--keyspace", "s")
    said = firn(*load, given=bad, exit_code=2)
    assert 'line 4: the key "1" is also on line 2' in said and said.count("\n") == 1
    assert said.endswith("; nothing was written\n")
    assert os.listdir() == []
    firn("load", "-", "--data", "db", given=numbered(1, 4))
    firn(*load, given=bad, exit_code=2)
    assert firn("dump", "--data", "db") == numbered(1, 4)
    assert firn(*load, "--value", "n", "--duplicates", "last", given=bad) == (
        "loaded 2 keys, ignored 1 duplicate row\n")
    assert firn("dump", "--data", "db", "--keyspace", "s", "--format", "tsv", "--plain") == (
        "key\tvalue\n1\tc\n2\tb\n")


def test_a_dump_appears_only_when_complete_and_replaces_nothing():
    firn("load", "-", "--data", "db",
         given=numbered(300, 1000) + lines_of({"key": "z", "value_base64": "/w=="}))
    assert 'the key "z" has binary data' in firn("dump", "a.csv", "--data", "db", exit_code=2)
    assert "compress in a pipe" in firn("dump", "a.jsonl.gz", "--data", "db", exit_code=2)
    assert os.listdir() == ["db"]
    assert firn("dump", "a.csv", "--data", "db", "--prefix", "k").startswith("a.csv: 300 keys")
    assert "--force" in firn("dump", "a.csv", "--data", "db", exit_code=6)
    firn("load", "a.csv", "--data", "copy")
    assert firn("dump", "--data", "copy") == numbered(300, 1000)


def test_a_dump_reads_one_snapshot_beside_a_writer():
    dump = numbered(1500, 1000)
    firn("load", "-", "--data", "db", given=dump)
    with start("open", "db") as writer:
        def write(commands):
            writer.stdin.write(f"{commands}\nput mark done\nget mark\n".encode())
            writer.stdin.flush()
            while b"done" not in (line := writer.stdout.readline()):
                assert line
        write("put a unflushed")
        assert "nothing was written" in firn("load", "-", "--data", "db", exit_code=3)
        with start("dump", "--data", "db", "--end", "l") as reader:
            first = reader.stdout.readline()  # The pipe is too small for the rest.
            write("put k001499 changed\nflush\ncompact")
            assert (first + reader.stdout.read()).decode() == (
                lines_of({"key": "a", "value": "unflushed"}) + dump)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_a_signal_during_the_sort_leaves_no_file(number):
    with start("load", "-", "--data", "db", "--memory", "8MiB") as load:
        load.stdin.write(numbered(80, 100_000).encode())
        load.stdin.flush()
        held = [os.readlink(entry) for entry in os.scandir(f"/proc/{load.pid}/fd")]
        assert any(path.startswith(os.getcwd()) for path in held)
        load.send_signal(number)
        assert load.wait(SECONDS_MAX) == -number
        assert number == signal.SIGKILL or b"nothing was written" in load.stderr.read()
    assert os.listdir() == []


def test_a_terminal_shows_a_bar_and_clears_it(tmp_path):
    (tmp_path / "rows").write_text(numbered(30, 100_000))
    for words, step in ((("load", "rows"), "reading"), (("dump", "out"), "dumping")):
        screen, terminal = pty.openpty()
        with start(*words, "--data", "db", stderr=terminal) as process:
            assert process.wait(SECONDS_MAX) == 0
        shown = os.read(screen, 1 << 16).decode()
        assert re.search(rf"\r{step} \[=+ +\] \d+%, [\d.]+ MiB", shown) and shown.endswith("\r\033[K")
        os.close(screen)
        os.close(terminal)


@pytest.mark.parametrize("memory, cause", [("8MiB", "temporary file"), ("64MiB", ".blob")])
def test_a_full_disk_writes_nothing_and_frees_its_space(tmp_path, memory, cause):
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode != 0:
        pytest.skip("mounting needs root")
    (tmp_path / "rows").write_text(numbered(150, 100_000))
    script = f"""mkdir disk && mount -t tmpfs -o size=200m none disk || exit
        echo '{{"key":"a","value":"b"}}' | "$0" load - --data disk/db
        fallocate -l $(( $(stat -f -c '%a * %S' disk) - 12000000 )) disk/other
        "$0" load rows --data disk/db --memory {memory}
        "$0" dump --data disk/db; find disk/db -name '*.blob'"""
    done = subprocess.run(["unshare", "--mount", "sh", "-c", script, PROGRAM], text=True,
                          capture_output=True, timeout=SECONDS_MAX, check=True)
    assert done.stdout == 'loaded 1 key\n{"key":"a","value":"b"}\n', done.stderr
    assert "no space" in done.stderr and cause in done.stderr
    assert done.stderr.endswith("nothing was written\n")


def test_firn_v1_keeps_every_byte_and_refuses_what_it_cannot_keep(node):
    dump = numbered(2500, 8) + lines_of({"key_base64": "/gA=", "value_base64": "gA=="})
    for extra, cause in (({"keyspace": "s"}, "no keyspaces"),
                         ({"key": "e", "value": "", "expires_at_ms": 1}, "--no-expiry"),
                         ({"key_base64": "/////3M=", "value": ""}, "reserves")):
        said = firn("load", "-", *node.flags, given=dump + lines_of(extra), exit_code=2)
        assert "line 2502" in said and cause in said and "nothing was written" in said
    assert firn("dump", *node.flags) == ""
    assert firn("load", "-", *node.flags, given=shuffled(dump)) == "loaded 2501 keys\n"
    assert firn("dump", *node.flags) == dump


def check_leases(source, target):
    with Wire(source) as wire:
        wire.call("Lease/LeaseGrant", {"ID": 31, "TTL": 5000})
        for key, lease in ((b"a", 31), (b"b", 0), (b"c", 31)):
            wire.call("KV/Put", {"key": key, "value": b"v", "lease": lease})
    dump = firn("dump", "--etcd-endpoint", source)
    assert "--no-expiry" in firn("load", "-", "--data", "db", given=dump, exit_code=2)
    firn("load", "-", "--etcd-endpoint", target, given=dump + numbered(300, 8))
    a, b, c, *rest = map(json.loads, firn("dump", "--etcd-endpoint", target).splitlines())
    assert a["lease"] == c["lease"] and 4000 < a["lease_ttl"] <= 5000
    assert b == {"key": "b", "value": "v"} and lines_of(*rest) == numbered(300, 8)


def test_leases_keep_their_keys_and_remaining_time(node):
    with Firn(tick="10ms") as other:
        check_leases(node.address, other.address)


@pytest.mark.skipif(not ETCD, reason="etcd is not installed: apt-get install etcd-server")
def test_leases_move_from_etcd(node):
    with Etcd() as etcd:
        check_leases(etcd.address, node.address)


def check_report_and_resume(said, rows, flags):
    """Compares what a failed load said with the cluster, and then finishes the load."""
    written, unknown, left = (int((re.findall(pattern, said) or [0])[0]) for pattern in (
        r"load: written: (\d+)", r"unknown: all or none of the (\d+)", r"not written: (\d+)"))
    assert written > 0 and written + unknown + left == len(rows), said
    assert firn("dump", *flags) in ("".join(rows[:written]), "".join(rows[:written + unknown]))
    resume = re.search(r"--resume-from \w+", said)[0].split()
    assert firn("load", "-", *flags, *resume, given="".join(rows)).startswith(
        f"loaded {unknown + left} key")
    assert firn("dump", *flags) == "".join(rows)


def test_a_refused_batch_is_named_and_the_load_resumes():
    rows = numbered(300, 8).splitlines(keepends=True)
    bad = [*rows[:200], *(lines_of({"key": f"k{i:06}", "value": "v" * 5000}) for i in range(200, 300))]
    with Firn(tick="10ms", etcd_request_max="128KiB") as node:
        flags = ("--endpoints", node.addresses["client"], "--etcd")
        said = firn("load", "-", *flags, given="".join(bad), exit_code=2)
        assert 'not written: 172 keys, from "k000128" (line 129) on' in said
        check_report_and_resume(said, rows, flags)


def test_a_row_above_a_limit_of_the_cluster_writes_nothing():
    with Firn(tick="10ms", value_max="1MiB") as node:
        own = ("--endpoints", node.addresses["client"])
        etcd = (*own, "--etcd")
        for flags, row, exit_code in ((own, {"value": "v" * 1_100_000}, 2),
                                      (etcd, {"value": "v" * 3_000_000}, 4),
                                      (etcd, {"key": "z" * 65_530}, 2),
                                      (etcd, {"lease": "1", "lease_ttl": 10**10}, 2)):
            given = numbered(300, 8) + lines_of({"key": "z", "value": "v", **row})
            assert "line 301" in firn("load", "-", *flags, given=given, exit_code=exit_code)
            assert firn("dump", *flags) == ""


@pytest.mark.parametrize("fault", ["interrupt", "pause"])
def test_a_load_that_stops_midway_says_what_is_written(node, tmp_path, fault):
    dump = numbered(6000, 8)
    (tmp_path / "rows").write_text(shuffled(dump))
    flags = (*node.flags, "--etcd")
    # The pipe has room for the first line of progress, so the load waits at the second.
    errors, sink = os.pipe()
    os.write(sink, b"\n" * (fcntl.fcntl(sink, fcntl.F_SETPIPE_SZ, 1) - 30))
    with (start("load", "rows", *flags, "--progress", "--timeout", "3", stderr=sink) as load,
          open(errors, encoding="utf-8") as report):
        os.close(sink)
        until(lambda: firn("count", *flags) == "640\n", "five batches", node)
        if fault == "interrupt":
            load.send_signal(signal.SIGINT)
        else:
            node.pause()
        said = report.read()
        assert load.wait(SECONDS_MAX) == (-signal.SIGINT if fault == "interrupt" else 5), said
    node.resume()
    assert ("unknown: " in said) == (fault == "pause")
    check_report_and_resume(said, dump.splitlines(keepends=True), flags)


def test_memory_does_not_grow_with_the_input(tmp_path):
    def peak_mib(*words):
        """A small process starts the program, which inherits the peak of its parent."""
        script = ("import os, resource, sys; os.spawnv(os.P_WAIT, sys.argv[1], sys.argv[1:]) and "
                  "sys.exit(1); print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)")
        said = subprocess.check_output(["python3", "-c", script, PROGRAM, *words], text=True)
        return int(said.split()[-1]) / 1024
    peaks = []
    for rows in (200_000, 2_000_000):
        with (tmp_path / "rows").open("w") as file:
            file.writelines(f'{{"id":"{number * 2654435761 % 2**32:x}","text":"{number:080}"}}\n'
                            for number in range(rows))
        peaks.append((peak_mib("load", "rows", "--key", "id", "--data", f"{rows}", "--memory", "16MiB"),
                      peak_mib("dump", "/dev/null", "--data", f"{rows}")))
    assert peaks[1][0] < peaks[0][0] + 8 and peaks[1][1] < peaks[0][1] + 16, peaks
    assert peaks[1][0] < peak_mib("version") + 16 + 12, peaks
