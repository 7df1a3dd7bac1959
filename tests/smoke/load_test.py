# SPDX-License-Identifier: Apache-2.0
"""`firn load` and `firn dump` as processes: pipes, signals, terminals, full disks and servers."""
import base64
import contextlib
import fcntl
import gzip
import json
import os
import pathlib
import pty
import random
import re
import shutil
import signal
import subprocess

import pytest

from program import PROGRAM, clean_environment, run, try_run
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


def write_files(**files):
    for name, text in files.items():
        pathlib.Path(name).write_bytes(text.encode("latin-1"))


def values_of(*flags):
    return {row["key"]: row["value"] for row in map(json.loads, firn("dump", *flags).splitlines())}


def test_several_files_are_one_load_and_errors_name_the_file():
    write_files(a="id,n\n1,a\n2,b\n", b="n;id\nc;3\n", c='[{"id":4,"n":"d"},{"id":2,"n":"e"}]')
    load = ("load", "a", "b", "c", "--value", "n", "--data", "db")
    assert 'c, line 1, item 2: the key "2" is also in a, line 3' in firn(
        *load, "--key", "id", exit_code=2)
    assert "missing" in firn(*load, "missing", "--key", "id", exit_code=6)
    assert not os.path.exists("db")
    firn(*load, "--key", "id", "--duplicates", "last")
    assert values_of("--data", "db") == {"1": "a", "2": "e", "3": "c", "4": "d"}
    firn(*load, "--number-rows", "--keyspace", "numbered")
    assert values_of("--data", "db", "--keyspace", "numbered") == {
        f"{number:012}": value for number, value in enumerate("abcde", 1)}


@pytest.mark.parametrize("keep, value", [("first", "2"), ("last", "1")])
def test_duplicates_on_one_line_keep_their_order(keep, value):
    firn("load", "-", "--key", "id", "--value", "n", "--data", "db", "--duplicates", keep,
         given='[{"id":1,"n":2},{"id":1,"n":3},{"id":1,"n":1}]')
    assert values_of("--data", "db") == {"1": value}


def test_bad_rows_are_set_aside_with_their_origin_and_text():
    long_key = "k" * 70_000
    write_files(a=f"id,n\n1,a\n2,b,c\n3,\xe9\n{long_key},d\n", b='[{"id":4},\n{"n":5}]')
    load = ("load", "a", "b", "--data", "db", "--bad-rows")
    assert "would overwrite the input b" in firn(*load, "./b", "--force", exit_code=2)
    said = firn("load", "b", "--key", "x", "--data", "db", "--bad-rows", "bad", exit_code=2)
    assert 'every row is bad, starting with b, line 1, item 1: no field "x"' in said
    assert sorted(os.listdir()) == ["a", "b"]

    load = (*load, "bad", "--key", "id")
    assert firn(*load) == "loaded 2 keys, set 4 bad rows aside in bad\n"
    assert list(values_of("--data", "db")) == ["1", "4"]
    rows = [json.loads(line) for line in pathlib.Path("bad").read_text().splitlines()]
    for row, cause in zip(rows, ("expected 2 cells", "not UTF-8", "the limit is", "no field")):
        assert cause in row.pop("cause")
    assert rows == [{"file": "a", "line": 3, "text": "2,b,c"},
                    {"file": "a", "line": 4, "text_base64": "Myzp"},
                    {"file": "a", "line": 5, "text": f"{long_key},d"},
                    {"file": "b", "line": 2, "item": 2, "text": '{"n":5}'}]
    assert "--force" in firn(*load, exit_code=6)
    assert json.loads(firn(*load, "--force", "--json"))["bad_rows"] == 4


@pytest.mark.parametrize("table, value, flag", [
    ("id\tv\n1\tC:\\temp\n", "C:\\temp", "--keep-backslashes"),
    ("id,v\n1,\\N\n", "\\N", "--keep-backslashes"),
    ('id\tv\n1\t"Heroes!"\n', "Heroes!", "--quotes"),
    ('id,v\n1,"12 High St\nLeeds,UK"\n', "12 High St\nLeeds,UK", "--quotes"),
    ('id, v\n1, "\n2, old\n3, "\n', "\n2, old\n3, ", "--quotes"),
    ("id,v\n1,'007\n", "'007", "--apostrophes keep")])
def test_a_doubtful_cell_is_refused_until_a_flag_decides(table, value, flag):
    load = ("load", "-", "--key", "id", "--value", "v", "--data", "db")
    for aside in ((), ("--bad-rows", "bad")):
        said = firn(*load, *aside, given=table, exit_code=2)
        assert "standard input, line 2" in said and flag in said
        assert "every row" not in said and os.listdir() == []
    assert run(*load, *flag.split(), given=table).stderr == ""
    assert values_of("--data", "db") == {"1": value}


@pytest.mark.parametrize("given, warning, value", [
    ("Sales,\n\nid,v\n1,a\n", "the title above this header is not data", '{"id":"1","v":"a"}'),
    ("id,v,v\n1,a,b\n", "columns that repeat a name", '{"id":"1","v":"a","v_2":"b"}')])
def test_a_warning_comes_with_the_right_result_and_stops_a_strict_load(given, warning, value):
    load = ("load", "-", "--key", "id", "--data", "db")
    assert warning in firn(*load, "--strict", given=given, exit_code=2) and os.listdir() == []
    assert re.search(f"warning: .*{warning}", run(*load, given=given).stderr)
    assert values_of("--data", "db") == {"1": value}


def test_a_table_for_spreadsheets_loads_back_to_the_same_cells():
    firn("load", "-", "--key", "id", "--pad-rows", "--apostrophes", "keep", "--data", "db",
         given="id,2024-01,note\n007,16.99,=1+1\n-2,2024-01-02,'007\n3\n")
    table = firn("dump", "--table", "--data", "db")
    assert "'=1+1" in table
    firn("load", "-", "--key", "id", "--apostrophes", "remove", "--data", "copy", given=table)
    assert values_of("--data", "copy") == values_of("--data", "db")


def test_the_members_of_an_object_load_as_keys():
    load, given = ("load", "-", "--data", "db"), '{"a": "text", "b": {"n": 1}}'
    assert "--members" in firn(*load, given=given, exit_code=2)
    firn(*load, "--members", given=given)
    assert values_of("--data", "db") == {"a": "text", "b": '{"n": 1}'}


NUMBER_ROWS = ("load", "-", "--number-rows", "--value", "n")


def test_numbered_rows_are_replaced_only_with_a_first_number(node):
    others = {"r/9": "x", "r/99999999999x": "x", "r/9999999999999": "x", "s/000000000009": "x"}
    for store in (("--data", "db"), ("--data", "db", "--keyspace", "s"), node.flags,
                  (*node.flags, "--etcd")):
        load = (*NUMBER_ROWS, "--key-prefix", "r/", *store)
        assert run(*load, "--append", given="n\na\nb\n").stderr == ""
        firn("load", "-", "--members", *store, given=json.dumps(others))
        assert run(*load, "--append", given="n\nc\n").stderr == ""
        assert run(*load, "--first-number", "2", given="n\nB\n").stderr == ""
        said = firn(*load, given="n\nA\n", exit_code=2)
        assert 'would replace stored rows such as "r/000000000001"' in said and "--append" in said
        assert "nothing was written" in said
        assert values_of(*store) == {
            **others, **{f"r/{number:012}": value for number, value in enumerate("aBc", 1)}}


def test_numbers_after_fields_continue_and_only_the_same_key_is_replaced():
    load = (*NUMBER_ROWS, "--key", "n", "--data", "db")
    firn(*load, given="n\nz\n" + "b\n" * 600)
    firn(*load, given="n\na\nz\n")
    assert '"z:000000000002"' in firn(*load, given="n\nb\nz\n", exit_code=2)
    firn(*load, "--append", given="n\nz\n")
    assert list(values_of("--data", "db"))[-1] == "z:000000000602"
    assert "12 digits" in firn(*load, "--first-number", "9" * 12, given="n\na\nb\n", exit_code=2)


def test_an_append_stops_if_another_load_takes_its_numbers(node):
    os.mkfifo("pipe")
    for store in (("--data", "db"), node.flags):
        with start("load", "pipe", *NUMBER_ROWS[2:], "--append", *store) as slow:
            with open("pipe", "w", encoding="utf-8") as pipe:  # The load has chosen its numbers.
                firn(*NUMBER_ROWS, "--append", *store, given="n\nquick\n")
                pipe.write("n\nslow\n")
            assert slow.wait(SECONDS_MAX) != 0 and b"another writer" in slow.stderr.read()
        assert values_of(*store) == {"000000000001": "quick"}


@pytest.mark.parametrize("api", [(), ("--etcd",)])
@pytest.mark.parametrize("key", [(), ("--key", "k")])
def test_simultaneous_appends_replace_no_row_and_count_what_they_wrote(node, api, key):
    store, loads, pipes = (*node.flags, *api), {}, []
    with contextlib.ExitStack() as stack:
        for name in "abc":  # With --key, only their first keys differ.
            os.mkfifo(name)
            loads[name] = stack.enter_context(
                start("load", name, *NUMBER_ROWS[2:], "--append", *key, *store, text=True))
            pipes.append(stack.enter_context(open(name, "w", encoding="utf-8")))
            pipes[-1].write(f"k,n\n{name},{name}\n" + f"z,{name}\n" * 299)
        for pipe in pipes:
            pipe.close()
        reports = {name: "".join(load.communicate(timeout=SECONDS_MAX)) for name, load in loads.items()}
    stored = list(values_of(*store).values())
    for name, said in reports.items():
        written = re.search(r"(?:loaded|: written:) (\d+) key", said)
        assert stored.count(name) == (int(written[1]) if written else 0), said
        if loads[name].returncode != 0:
            assert "another writer" in said and "--first-number" not in said
    assert key or stored == [stored[0]] * 300


def test_the_first_number_is_decimal_as_in_a_key():
    load = (*NUMBER_ROWS, "--data", "db", "--first-number")
    for number in ("000000000019", "000000000100"):
        firn(*load, number, given="n\na\n")
    for number in ("0x10", "-1", "1" * 13):
        assert "decimal" in firn(*load, number, given="n\na\n", exit_code=2)
    assert list(values_of("--data", "db")) == ["000000000019", "000000000100"]


def test_a_last_row_without_a_line_end_loads_from_a_pipe_only_if_it_is_said_to_be_complete():
    write_files(rows="id,n\n1,tru")
    load = ("--key", "id", "--value", "n", "--data", "db")
    firn("load", "rows", *load)
    assert "--no-final-newline" in firn("load", "-", *load, given="id,n\n2,tru", exit_code=2)
    firn("load", "-", *load, "--no-final-newline", given=gzip.compress(b"id,n\n3,tru"))
    assert values_of("--data", "db") == {"1": "tru", "3": "tru"}


def test_a_dump_changes_the_lifetime_of_a_keyspace_only_if_a_flag_says_so(node):
    hour, never = {"expire_after_ms": 3_600_000}, {"compression": "lz4"}
    row = {"key": "k", "value": "v", "expires_at_ms": 4_102_444_800_000}
    for store in (("--data", "db"), node.flags):
        def lifetime(*flags, given, exit_code=0, store=store):
            said = firn("load", "-", *store, *flags, given=lines_of(*given), exit_code=exit_code)
            assert not exit_code or "--lifetime keep" in said or "--duplicates" in said
            return json.loads(firn("keyspace", "list", "--json", *store)).get("expire_after_ms")

        for name, flags in (({"keyspace": "s"}, ()), ({}, ("--keyspace", "s"))):
            assert lifetime(*flags, given=[name | never]) is None
            for stored, other in ((never, hour), (hour, never)):
                dump, before = [name | other, name | row], firn("dump", *store)
                lifetime(*flags, "--dry-run", given=dump, exit_code=2)
                lifetime(*flags, given=dump, exit_code=2)
                lifetime(*flags, given=[name | other, name | stored], exit_code=2)
                assert firn("dump", *store) == before
                for keeping in (("--no-expiry",), ("--lifetime", "keep")):
                    assert lifetime(*flags, *keeping, given=dump) == stored.get("expire_after_ms")
                assert firn("dump", *store, "--keyspace", "s").endswith(lines_of(row))
                assert lifetime(*flags, "--lifetime", "replace", given=dump) == other.get("expire_after_ms")
        lifetime(given=[hour, row], exit_code=2)
        lifetime("--lifetime", "keep", given=[hour, row])
        assert firn("dump", *store, "--no-keyspaces") == lines_of(row)


def test_the_name_of_a_file_says_that_its_only_object_is_a_row():
    write_files(**dict.fromkeys(("a.json", "a.jsonl"), '{"a":1}\n'))
    assert "whole file" in firn("load", "a.json", "--number-rows", "--data", "db", exit_code=2)
    firn("load", "a.jsonl", "--number-rows", "--data", "db")
    assert values_of("--data", "db") == {"000000000001": '{"a":1}'}


def test_an_array_is_json_whatever_its_first_element():
    for first in ([], [[], []], "x" * 5000, [{"a": "x" * 5000}]):
        assert firn("load", "-", "--number-rows", "--append", "--data", "db",
                    given=json.dumps([first, [1, 2]])) == "loaded 2 keys\n"


def test_a_dry_run_shows_the_causes_of_the_first_bad_rows():
    said = run(*NUMBER_ROWS, "--dry-run", "--bad-rows", "bad", "--data", "db",
               given="n\na\n" + "x,y\n" * 11).stderr
    assert "line 3: expected 1 cell" in said and said.count("bad row") == 10


def test_a_dry_run_shows_the_first_keys_and_writes_nothing(node):
    def files():
        return {path: path.is_file() and path.read_bytes() for path in pathlib.Path("out").rglob("*")}
    os.mkdir("out")
    for store in (("--data", "out/db", "--keyspace", "s"), node.flags, (*node.flags, "--etcd")):
        for stored in (0, 1):
            before = files()
            shown = firn(*NUMBER_ROWS, *store, "--append", "--dry-run", "--bad-rows", "out/bad",
                         given="n\nx,y\n" + "b\n" * 11)
            assert shown == "".join(f"{stored + n:012}\tb\n" for n in range(1, 11)) + (
                "would load 11 keys, and would set 1 bad row aside in out/bad\n")
            assert files() == before
            firn(*NUMBER_ROWS, *store, "--first-number", "1", given="n\na\n")
        assert "would replace" in firn(*NUMBER_ROWS, *store, "--dry-run", given="n\nb\n", exit_code=2)
        assert values_of(*store) == {"000000000001": "a"}


def test_an_empty_dump_loads_if_it_is_marked_and_a_failed_one_never(node):
    firn("load", "-", "--data", "db", given=numbered(1, 4))
    assert firn("dump", "--data", "db", "--mark-empty") == numbered(1, 4)
    empty = firn("dump", "--data", "db", "--prefix", "none", "--mark-empty")
    for target in (("--data", "copy"), node.flags, (*node.flags, "--etcd")):
        assert firn("load", "-", *target, given=empty) == "loaded 0 keys\n"
    failed = try_run("dump", "--data", "missing", "--mark-empty")
    assert failed.returncode != 0
    assert "--mark-empty" in firn("load", "-", "--data", "copy", given=failed.stdout, exit_code=2)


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
        os.close(terminal)
        shown = ""
        with contextlib.suppress(OSError):  # One read may return only a part, and EIO follows the last.
            while part := os.read(screen, 1 << 16):
                shown += part.decode()
        assert re.search(rf"\r{step} \[=+ +\] \d+%, [\d.]+ MiB", shown) and shown.endswith("\r\033[K")
        os.close(screen)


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
    assert ("sorting the input probably needs" in done.stderr) == (memory == "8MiB")
    assert done.stderr.endswith("nothing was written\n")


def load_with_room(mebibytes, words):
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode != 0:
        pytest.skip("mounting needs root")
    script = f"""mkdir disk && mount -t tmpfs -o size={mebibytes}m none disk || exit
        "$0" load {words} --data db --memory 8MiB --temp-dir disk"""
    return subprocess.run(["unshare", "--mount", "sh", "-c", script, PROGRAM], text=True,
                          capture_output=True, timeout=SECONDS_MAX, check=False)


def growing_rows():
    """They have 7 MiB, and take 40 in the sort."""
    return b"id,%s\n" % (b"name" * 10) + b"".join(b"%d,%d\n" % (i, i * i) for i in range(400_000))


@pytest.mark.parametrize("name, flags", [("rows.csv", ""), ("rows.csv.gz", ""),
                                         ("rows.csv", "--strict --bad-rows bad")])
def test_warns_once_about_rows_that_outgrow_the_disk_although_their_file_fits(tmp_path, name, flags):
    (tmp_path / name).write_bytes(gzip.compress(growing_rows(), 1) if name.endswith(".gz") else growing_rows())
    done = load_with_room(20, f"{name} --key id {flags}")
    assert done.stderr.count("of the input probably needs") == 1 and "line" not in done.stderr
    assert done.returncode != 0 and "temporary file" in done.stderr


def test_a_strict_load_that_fits_goes_on_after_a_wrong_estimate(tmp_path):
    values = ["v" * 1000] * 6000 + [random.Random(i).randbytes(500).hex() for i in range(6000)]
    rows = lines_of(*({"key": str(i), "value": value} for i, value in enumerate(values)))
    (tmp_path / "rows.jsonl.gz").write_bytes(gzip.compress(rows.encode()))
    done = load_with_room(20, "rows.jsonl.gz --strict")
    assert done.stdout == "loaded 12000 keys\n" and "firn load: warning: disk: sorting" in done.stderr


def test_a_strict_load_that_fits_goes_on_although_its_file_is_larger_than_the_disk(tmp_path):
    (tmp_path / "rows.csv").write_text("id,name,notes\n" + "".join(f"{i},n,{'x' * 1000}\n" for i in range(12_000)))
    done = load_with_room(10, "rows.csv --key id --value name --strict")
    assert done.stdout == "loaded 12000 keys\n" and "firn load: warning: disk: sorting" in done.stderr


def test_does_not_warn_about_the_space_that_the_sort_has_already_taken(tmp_path):
    (tmp_path / "rows.csv").write_bytes(growing_rows())
    done = load_with_room(48, "rows.csv --key id")
    assert (done.stdout, done.stderr) == ("loaded 400000 keys\n", "")


def test_does_not_expect_a_plain_file_to_grow_like_a_compressed_one(tmp_path):
    for name, encode in (("a.jsonl.gz", gzip.compress), ("b.jsonl", bytes)):
        rows = lines_of(*({"key": f"{name}{i}", "value": "v" * 1000} for i in range(6000)))
        (tmp_path / name).write_bytes(encode(rows.encode()))
    done = load_with_room(20, "a.jsonl.gz b.jsonl")
    assert (done.stdout, done.stderr) == ("loaded 12000 keys\n", "")


def test_firn_v1_keeps_every_byte_and_refuses_what_it_cannot_keep(node):
    dump = numbered(2500, 8) + lines_of({"key_base64": "/gA=", "value_base64": "gA=="})
    for extra, cause in (({"key": "", "value": ""}, "empty key"),
                         ({"key": "e", "value": "", "lease": "1", "lease_ttl": 1}, "--no-expiry"),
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


def log_in_ann_and_root(node, *grants):
    """Returns the flags with the token of each user."""
    for line in ("user add root", "user grant root root", "user add ann", "role add some",
                 *(f"role grant some {grant}" for grant in grants), "user grant ann some",
                 "auth enable"):
        firn(*line.split(), *node.flags, given="password")
    return [("--token", firn("etcd", "token", *node.flags, "--user", user, given="password").strip())
            for user in ("ann", "root")]


def test_a_failed_append_resumes_with_its_numbers_and_only_a_first_number_needs_no_read(node):
    ann, root = log_in_ann_and_root(node, "read --key 0 --end :", "write --key w --end x",
                                    "write --key 0 --end 000000000003")
    flags = (*node.flags, "--etcd")
    load, rows = (*NUMBER_ROWS, *flags), "n\nb\nc\n"
    firn(*load, *ann, given="n\na\n")
    said = firn(*load, *ann, "--append", given=rows, exit_code=4)
    resume, first = (re.search(rf"--{flag} \w+", said)[0].split()
                     for flag in ("resume-from", "first-number"))
    assert "--first-number" in firn(*load, *root, "--append", *resume, exit_code=2)
    firn(*load, *root, *first, *resume, given=rows)
    assert values_of(*flags, *root) == {f"{n:012}": value for n, value in enumerate("abc", 1)}
    assert "cannot check" in firn(*load, *ann, "--key-prefix", "w", given=rows, exit_code=2)
    firn(*load, *ann, "--key-prefix", "w", "--first-number", "1", given=rows)
    firn(*load, *ann, "--key-prefix", "w", "--append", given=rows, exit_code=4)


def test_a_refused_key_is_named_and_the_load_resumes(node):
    ann, root = log_in_ann_and_root(node, "write --key k --end k000200")
    rows = numbered(300, 8).splitlines(keepends=True)
    flags = (*node.flags, "--etcd")
    said = firn("load", "-", *flags, *ann, given="".join(rows), exit_code=4)
    assert 'not written: 100 keys, from "k000200" (line 201) on' in said
    check_report_and_resume(said, rows, (*flags, *root))


def test_batches_shrink_to_the_limits_of_the_cluster():
    dump = numbered(300, 5000)
    with Firn(tick="10ms", etcd_request_max="128KiB", value_max="128KiB", batch_max="256KiB") as node:
        own = ("--endpoints", node.addresses["client"])
        for flags in (own, (*own, "--etcd")):
            assert firn("load", "-", *flags, given=dump) == "loaded 300 keys\n"
            assert firn("dump", *flags) == dump


def test_a_load_above_the_quota_writes_nothing_and_raises_no_alarm():
    with Firn(tick="10ms", etcd_quota="1MiB") as node:
        load = ("load", "-", "--endpoints", node.addresses["client"], "--etcd")
        said = firn(*load, "--bad-rows", "bad", given=numbered(300, 5000), exit_code=4)
        assert os.listdir() == []  # So the load can be repeated.
        assert "of the cluster's quota is left" in said and "written: no keys" in said
        firn(*load[:-1], given=numbered(300, 5000))  # The data of firn.v1 does not count.
        assert firn(*load, given=numbered(30, 5000)) == "loaded 30 keys\n"


@pytest.mark.skipif(not shutil.which("etcdctl"), reason="etcdctl is missing: install etcd-client")
def test_a_write_above_the_quota_says_how_to_recover():
    with Firn(tick="10ms", etcd_quota="1MiB") as node, Wire(node.address) as wire:
        pathlib.Path("value").write_bytes(os.urandom(600_000))
        put = ("put", "k", "--file", "value", "--etcd", "--endpoints", node.addresses["client"])
        firn(*put)
        said = until(lambda: try_run(*put).stderr, "a refusal", node)
        assert "database space exceeded; the NOSPACE alarm" in said and "etcdctl compact" in said
        revision = wire.call("KV/DeleteRange", {"key": b"k"})["header"]["revision"]
        for words in ["compact", revision], ["defrag"], ["alarm", "disarm"]:
            subprocess.run(["etcdctl", "--endpoints", node.address, *words], check=True,
                           timeout=SECONDS_MAX)
        firn(*put)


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
    with (start("load", "rows", *flags, "--bad-rows", "bad", "--progress", "--timeout", "3",
                stderr=sink) as load,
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


def peak_mib(*words):
    """A small process starts the program, which inherits the peak of its parent."""
    script = ("import os, resource, sys; os.spawnv(os.P_WAIT, sys.argv[1], sys.argv[1:]) and "
              "sys.exit(1); print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)")
    said = subprocess.check_output(["python3", "-c", script, PROGRAM, *words], text=True)
    return int(said.split()[-1]) / 1024


def test_memory_does_not_grow_with_objects_on_one_line(tmp_path):
    peaks = []
    for rows in (2_000, 20_000):
        (tmp_path / "rows").write_text("".join(f'{{"id":{i},"text":"{i:03000}"}}' for i in range(rows)))
        peaks.append(peak_mib("load", tmp_path / "rows", "--key", "id", "--value", "id", "--data", tmp_path / "db"))
    assert peaks[1] < peaks[0] + 30, peaks


def test_memory_does_not_grow_with_the_input(tmp_path):
    peaks = []
    for rows in (200_000, 2_000_000):
        with (tmp_path / "rows").open("w") as file:
            file.writelines(f'{{"id":"{number * 2654435761 % 2**32:x}","text":"{number:080}"}}\n'
                            for number in range(rows))
        peaks.append((peak_mib("load", "rows", "--key", "id", "--data", f"{rows}", "--memory", "16MiB"),
                      peak_mib("dump", "/dev/null", "--data", f"{rows}")))
    assert peaks[1][0] < peaks[0][0] + 8 and peaks[1][1] < peaks[0][1] + 16, peaks
    assert peaks[1][0] < peak_mib("version") + 16 + 12, peaks


@pytest.mark.parametrize("flag", ["--array=rows", "--transpose"])
def test_memory_does_not_grow_with_one_line_of_json(tmp_path, flag):
    numbers = range(400_000)
    with (tmp_path / "rows").open("w") as file:
        if flag == "--transpose":
            json.dump({"id": {n: n for n in numbers}, "text": {n: f"{n:0200}" for n in numbers}}, file)
        else:
            rows = [{"id": n, "text": f"{n:0200}"} for n in numbers]
            json.dump({"other": rows, "rows": rows}, file)
    assert peak_mib("load", "rows", flag, "--key", "id", "--data", "db", "--memory", "16MiB") < (
        peak_mib("version") + 16 + 12)
    assert firn("count", "--data", "db") == "400000\n"
    assert flag.split("=")[0] in firn("load", "rows", "--key", "id", "--data", "db", exit_code=2)
