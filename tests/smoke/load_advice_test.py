# SPDX-License-Identifier: Apache-2.0
"""Follows each hint of `firn load` and `firn dump` literally, and checks the data afterwards."""
import json
import pathlib
import re
import shlex

import pytest

from program import run, try_run
from servers import Firn

ROW = "--key id --value v"
BOTH = {"1": "a", "2": "b"}
FIRST, SECOND = "000000000001", "000000000002"
NUMBERED = {FIRST: '{"id":"1","v":"a"}', SECOND: '{"id":"2","v":"b"}'}
COLUMNS = '{"id":{"0":1,"1":2},"v":{"0":"a","1":"b"}}'
# A frame of zstd with a window of 256 MiB and one raw block.
LONG_WINDOW = "\x28\xb5\x2f\xfd\0\x90\x49\0\0id,v\n1,a\n"

# The file, the first flags, each hint in turn, and the data. A hint's text in <> is the user's choice.
LOADS = [
    ("id,v\n1,a\n# a note\n#3,c\n2,b\n", ROW, ["--comment '#'"], BOTH),
    ("id,v\n1,a\n// one, two, three\n2,b\n", ROW, ["--comment '//'"], BOTH),
    ("id,v\n1,a\n-- a note\n2,b\n", ROW, ["--comment '-- '"], BOTH),
    ("id,v,w\n#1,a,x\n#2,b\n3,c,x\n", ROW, ["--pad-rows", "--comment ''"],
     {"#1": "a", "#2": "b", "3": "c"}),
    ("id,v\n#1,a\n#2\n", ROW, ["--pad-rows", "--comment ''"], {"#1": "a", "#2": ""}),
    ("id,v,w\n1,a,x\n#3,c\n2,b,x\n", ROW, ["--comment '#'"], BOTH),
    ("#zones\n1\ta\tx\n#more\n2\tb\n", f"{ROW} --columns id,v,note",
     ["--comment '#'", "--pad-rows"], BOTH),
    ("#id,v\n1,a\n#note\n2,b\n", "--key '#id' --value v",
     ["--comment '#'", "--columns <'#id,v'>"], BOTH),
    ("id,v\n1,a\n2\n", ROW, ["--pad-rows"], {"1": "a", "2": ""}),
    ("id,v\n1,a\n2", ROW, ["--pad-rows", "--no-final-newline"], {"1": "a", "2": ""}),
    ("id,v\n1,a\n# one, two\n2,b\n", ROW, ["--comment '#'"], BOTH),
    ("id,v\n# 1,a\n", ROW, ["--comment ''"], {"# 1": "a"}),
    ("# by me, today\nid,v\n1,a\n2,b\n", "--number-rows", ["--comment '#'", "--header-rows 1"], NUMBERED),
    ("Sales, 2024\nid;v\n1;a\n2;b\n", "--number-rows", ["--skip 1", "--header-rows 1"], NUMBERED),
    ("Sales\nid,v\n1,a\n2,b\n", "--number-rows", ["--skip 1", "--header-rows 1"], NUMBERED),
    ("Sales\nid,v\n1,a\n2,b\n", f"{ROW} --strict", ["--skip 1"], BOTH),
    ("x,y\nid,v\n1,a\n2,b\n", ROW, ["--skip 1"], BOTH),
    ("cost, net\n3,5\n", "--number-rows", ["--header-rows 1", "--separator tab"],
     {FIRST: '{"cost, net":"3,5"}'}),
    ("id, v\n1, a\n2, b\n", "--number-rows --header-rows 1", ['--separator ","'], NUMBERED),
    ("id;v,w\n1;a,b\n", "--number-rows --header-rows 1", ["--separator <';'>"],
     {FIRST: '{"id":"1","v,w":"a,b"}'}),
    ('"id"\t"v"\n"1"\t"a"\t\n"2"\t"b"\t\n', f"{ROW} --quotes", ["--columns <id,v, --skip 1>"], BOTH),
    ('"id"\t"v"\n"x"\t"1"\t"a"\n"y"\t"2"\t"b"\n', ROW, ["--unescape-quotes"], BOTH),
    ("id,en,de\n1,de,en\n", "--key id", ["--columns <id,a,b --skip 1>"],
     {"1": '{"id":"1","a":"de","b":"en"}'}),
    ("1,a\n2,b\n", ROW, ["--columns <id,v>"], BOTH),
    ("1,a\n2,b\n", "--key 1", ["--columns <1,v --value v>"], BOTH),
    ("0,1\n1,a\n2,b\n", "--key 0 --value 1", ["--header-rows 1"], BOTH),
    ("1,a\n2,b\n", "--number-rows", ["--columns <id,v>"], NUMBERED),
    ("2023,2024\n1,2\n", "--number-rows", ["--header-rows 1"], {FIRST: '{"2023":"1","2024":"2"}'}),
    ("id,v\n,cm\n,net\n1,a\n2,b\n", f"{ROW} --header-rows 2", ["--header-rows 3"], BOTH),
    ("id,v\n--,--\n1,a\n2,b\n", ROW, ["--header-rows 2"], BOTH),
    ("id,v\n1 ,a\n2,b\n", ROW, ["--trim"], BOTH),
    (" id | v \n----+---\n  1 | a\n  2 | b\n(2 rows)\n", ROW, ["--trim --no-quotes"], BOTH),
    ("id  v\n--  -\n1   a\n2   b\n", ROW, ["--trim --no-quotes"], BOTH),
    ("| id | v |\n|:---|--:|\n| 1 | a |\n| 2 | b |\n", ROW, ["--trim --no-quotes"], BOTH),
    ("id|v\n1|a\n2|b\n(2 rows)\n", ROW, ["--no-quotes"], BOTH),
    ("id,v\n--,-\n", ROW, ["--quotes"], {"--": "-"}),
    ('id\tv\n1\t"a" b\n', ROW, ["--no-quotes"], {"1": '"a" b'}),
    ('id\tv\n1\t"a"\n2\tb\n', ROW, ["--quotes"], BOTH),
    ('id,v,w\n1,"a,x\n2,b,5"\n', ROW, ["--no-quotes"], {"1": '"a', "2": "b"}),
    ("id\tv\n1\ta\\tb\n", ROW, ["--unescape"], {"1": "a\tb"}),
    ("id\tv\n1\tC:\\temp\n", ROW, ["--keep-backslashes"], {"1": "C:\\temp"}),
    ('id,v\n1,"a \\"b\\" c"\n', ROW, ["--unescape-quotes"], {"1": 'a "b" c'}),
    ("id,v\n1,\\N\n", "--key id", ["--null '\\N'"], {"1": '{"id":"1","v":null}'}),
    ("id,v\n1,'007\n", ROW, ["--apostrophes remove"], {"1": "007"}),
    ("id,v\n1,'007\n", ROW, ["--apostrophes keep"], {"1": "'007"}),
    ("id,v\n1,Ren\xe9\n", ROW, ["--encoding windows-1252"], {"1": "René"}),
    ("id,v\n1,a\n2,b\n".encode("utf-16le").decode(), ROW, ["--encoding utf-16le"], BOTH),
    ("id,v\n1,a\0\n", ROW, ["--encoding utf-8"], {"1": "a\0"}),
    (LONG_WINDOW, f"{ROW} --memory 8Mi", ["--memory 2GiB"], {"1": "a"}),
    ("id,v\n1,a\n2,b\n", "", ["--number-rows", "--header-rows 1"], NUMBERED),
    ("id,v\n1,a\n", "", ["--key <id>"], {"1": '{"id":"1","v":"a"}'}),
    ("id,v\n1,a\n1,b\n", ROW, ["--number-rows"], {f"1:{FIRST}": "a", f"1:{SECOND}": "b"}),
    ('{"key":"1","value":"a"}\n{"key":"1","value":"b"}\n', "", ["--duplicates first"], {"1": "a"}),
    ("{x},id,v\n,1,a\n,2,b\n", f"{ROW} --trim", ["--format csv"], BOTH),
    (COLUMNS, ROW, ["--transpose"], BOTH),
    ('{"page":{"rows":[{"id":1,"v":"a"},{"id":2,"v":"b"}]}}', ROW, ['--array "page.rows"'], BOTH),
    ('{"1":"a","2":"b"}', "", ["--members"], BOTH),
    ('{"a":1}', "--number-rows", ["--format jsonl"], {FIRST: '{"a":1}'}),
    ('["a","b"]', "", ["--number-rows"], {FIRST: "a", SECOND: "b"}),
    ('["a","b"]', "", ["--key 0"], {"a": "a", "b": "b"}),
    ('["a","b"]', "--number-rows --bad-rows bad", ["--value 0"], {FIRST: "a", SECOND: "b"}),
    ('{"id":1,"v":"a"}\n{"id":2,"v":"\\ud83d"}\n', ROW, ["--bad-rows <bad>"], {"1": "a"}),
    ('{"key":"1","value":"a","expires_at_ms":1}\n', "--strict", ["--no-expiry"], {"1": "a"}),
    ('{"key":"1","value":"a","lease":"7","lease_ttl":9}\n', "", ["--no-expiry"], {"1": "a"}),
    ('{"expire_after_ms":5}\n{"key":"1","value":"a"}\n', "", ["--lifetime keep"], {"1": "a"}),
]

PLAIN = '{"key":"a","value":"{\\"n\\":\\"x\\"}"}\n'
NAMED = '{"keyspace":"s"}\n{"keyspace":"s","key":"b","value":"y"}\n'
TEXT = '{"key":"t","value":"text"}\n'

# The stored data, the first flags, the hint, and the output.
DUMPS = [
    (PLAIN + NAMED, "--table --plain", "--no-keyspaces", "n\nx\n"),
    (PLAIN + NAMED, "--format csv --plain", "--keyspace <s>", "key,value\nb,y\n"),
    ('{"key":"t","value":"v","expires_at_ms":4000000000000}\n', "--format csv --plain",
     "--no-expiry", "key,value\nt,v\n"),
    (PLAIN + TEXT, "--table --plain", "--value-column <v>", "v,n\n,x\ntext,\n"),
    (PLAIN + TEXT, "--table --plain", "--prefix <a>", "n\nx\n"),
    ('{"key":"a","value":"{}"}\n', "--table --plain", "--key-column <k>", "k\na\n"),
    ('{"key":"a","value":"{\\"n\\":1,\\"s\\":\\"\\\\ud83d\\"}"}\n', "--table --plain",
     "--fields <n>", "n\n1\n"),
    ('{"key":"a","value":"{\\"n\\":\\"007\\"}"}\n', "--table", "--plain", "n\n007\n"),
]


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def follow(hint, said, words):
    """Returns `words` with the flags of a hint that `said` must contain."""
    assert re.search(re.escape(re.sub(" <.*>", "", hint)) + r"(?![\w-])", said), (hint, said)
    added = shlex.split(re.sub("[<>]", "", hint))
    if added[0] in words:
        at = words.index(added[0])
        return [*words[:at], *added, *words[at + len(added):]]
    return [*words, *added]


def stored(*flags):
    return {row["key"]: row["value"] for row in map(json.loads, run("dump", *flags).stdout.splitlines())}


@pytest.mark.parametrize("text, flags, hints, expected", LOADS, ids=lambda value: repr(value)[:30])
def test_a_hint_of_a_load_leads_to_the_right_data(text, flags, hints, expected):
    pathlib.Path("file").write_bytes(text.encode("latin-1"))
    words = ["load", "file", "--data", "db", *shlex.split(flags)]
    for hint in hints:
        words = follow(hint, run(*words, exit_code=2).stderr, words)
    assert run(*words).stderr == ""
    assert stored("--data", "db") == expected


@pytest.mark.parametrize("text, flags, wrong", [
    ("id,v\n1,a\n# a note\n", ROW, "--pad-rows"),
    ("key,value\n#a,1\n#b\n", "", "--comment"),
    ('key,value\n#a,1\n#b,"2\n', "", "--comment"),
    ("#zones\n1,a\n", f"{ROW} --columns id,v", "--pad-rows"),
    ("Sales, net\nid;v\n1;a\n", "--number-rows", "--pad-rows"),
    ('"id"\t"v"\n"1"\t"a"\t\n', ROW, "--unescape-quotes"),
    ('id,v\n1,"a"\xef\xbb\xbf"2",b\n', ROW, "--no-quotes"),
    ("key,value\n1,a\n1,b\n", "", "--number-rows")])
def test_a_flag_that_would_load_wrong_data_is_not_advised(text, flags, wrong):
    said = run("load", "-", "--data", "db", *shlex.split(flags), given=text.encode("latin-1"),
               exit_code=2).stderr
    assert wrong not in said


def test_joined_files_whose_columns_differ_in_order_load_one_by_one():
    pathlib.Path("a").write_text("id,v\n1,a\n")
    pathlib.Path("b").write_text("v,id\nb,2\n")
    load = ("load", *ROW.split())
    said = run(*load, "-", "--data", "db", given="id,v\n1,a\nv,id\nb,2\n", exit_code=2).stderr
    assert "one by one" in said
    run(*load, "a", "b", "--data", "db")
    assert stored("--data", "db") == BOTH


@pytest.mark.parametrize("first, second", [
    ("id,v\n1,a\n".encode("utf-8-sig"), "id,v\n2,b\n".encode("utf-8-sig")),
    ("id,v\n1,a".encode("utf-8-sig"), "id,v\n2,b".encode("utf-8-sig")),
    ("id,v\n1,a\n".encode(), "id,v\n2,b\n".encode("utf-16")),
    ("id,v\n1,a\n".encode("utf-16"), "id,v\n2,b\n".encode("utf-8-sig"))])
def test_files_that_do_not_load_joined_load_one_by_one(first, second):
    load = ("load", "--data", "db", *ROW.split())
    pathlib.Path("a").write_bytes(first)
    pathlib.Path("b").write_bytes(second)
    run(*load, "-", given=first + second, exit_code=2)
    run(*load, "a", "b")
    assert stored("--data", "db") == BOTH


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-32"])
def test_joined_files_without_a_header_keep_their_keys(encoding):
    joined = b"".join(text.encode(encoding) for text in ("1,a\r\n", "", '"2",b\r\n', "\x1a"))
    run("load", "-", "--columns", "id,v", *ROW.split(), "--strict", "--data", "db", given=joined)
    assert stored("--data", "db") == BOTH


def test_a_table_keeps_a_cell_that_starts_with_a_byte_order_mark():
    run("put", "k", '{"id":"\ufeff1"}', "--data", "db", "--create")
    table = run("dump", "--table", "--plain", "--data", "db").stdout
    run("load", "-", "--key", "id", "--value", "id", "--data", "copy", given=table)
    assert stored("--data", "copy") == {"\ufeff1": "\ufeff1"}


@pytest.mark.parametrize("data, flags, hint, expected", DUMPS, ids=lambda value: repr(value)[:30])
def test_a_hint_of_a_dump_leads_to_the_right_output(data, flags, hint, expected):
    run("load", "-", "--data", "db", given=data)
    words = ["dump", "--data", "db", *flags.split()]
    assert run(*follow(hint, try_run(*words).stderr, words)).stdout == expected


def test_hints_that_replace_a_flag_keep_the_data():
    data = '{"key":"a","value":"{\\"n\\":1,\\"n\\":2}"}\n{"key":"b","value":"\'007"}\n'
    run("load", "-", "--data", "db", given=data)
    dump = ["dump", "--data", "db"]
    said = run(*dump, "--table", exit_code=2).stderr
    assert run(*follow("--values", said, dump), "--prefix", "a").stdout == '{"n":1,"n":2}\n'
    assert "dump without --plain" in run(*dump, "--format", "csv", "--plain", exit_code=2).stderr
    run("load", "-", "--data", "copy", given=run(*dump, "--format", "csv").stdout)
    assert run("dump", "--data", "copy").stdout == data

    said = run("load", "-", "--data", "copy", given="", exit_code=2).stderr
    empty = run(*follow("--mark-empty", said, [*dump, "--prefix", "z"])).stdout
    run("load", "-", "--data", "copy", given=empty)
    load = ("load", "-", "--data", "copy")
    assert "remove --keyspace" in run(*load, "--keyspace", "t", given=NAMED, exit_code=2).stderr
    run(*load, given=NAMED)
    assert sorted(run("dump", "--data", "copy").stdout.split()) == sorted((data + NAMED).split())


@pytest.mark.parametrize("hint, values", [("--append", ["a", "b"]), ("--first-number 1", ["b"])])
def test_a_second_numbered_load_appends_or_replaces(hint, values):
    words = ["load", "-", "--number-rows", "--data", "db"]
    run(*words, given='["a"]')
    run(*follow(hint, run(*words, given='["b"]', exit_code=2).stderr, words), given='["b"]')
    assert list(stored("--data", "db").values()) == values


def test_hints_about_what_a_cluster_cannot_hold():
    with Firn(tick="10ms") as node:
        cluster = ["--endpoints", node.addresses["client"], "--timeout", "60"]
        load = ["load", "-", *cluster]
        empty_key = '{"key":"","value":"x"}\n'
        said = run(*load, given=empty_key, exit_code=2).stderr
        run(*follow("--key-prefix <p>", said, load), given=empty_key)
        assert stored(*cluster) == {"p": "x"}

        run("load", "-", "--data", "db", given=NAMED)
        said = run(*load, "--etcd", given=NAMED, exit_code=2).stderr
        dumped = run(*follow("--keyspace <s>", said, ["dump", "--data", "db"])).stdout
        run(*follow("--key-prefix <s/>", said, [*load, "--etcd"]), given=dumped)
        said = run("dump", *cluster, exit_code=2).stderr
        assert stored(*follow("--etcd", said, cluster)) == {"s/b": "y"}
        assert stored(*follow("--no-etcd", said, cluster)) == {"p": "x"}

        run("put", "a", "kept", "--data", "db")
        run("put", "--hex", "ff" * 16, "00", "--data", "db")
        dump = ["dump", "--data", "db", "--no-keyspaces"]
        said = run(*load, given=run(*dump).stdout, exit_code=2).stderr
        hint = re.search("--escaped --end '.*'", said)[0]
        run(*load, given=run(*follow(hint, said, dump)).stdout)
        assert stored(*cluster, "--no-etcd") == {"a": "kept", "p": "x"}
        run("put", "--hex", "ff" * 16, "00", "--data", "db", "--keyspace", "s")
        rest = ["dump", "--data", "db", "--keyspace", "s", "--escaped"]
        run(*load, "--keyspace", "s", given=run(*follow(r"--start <'\xff'>", said, rest)).stdout)
        assert run("scan", "--hex", "--keyspace", "s", *cluster).stdout == "ff" * 16 + "\t00\n"


def test_every_flag_that_a_message_names_is_followed_here():
    here = pathlib.Path(__file__)
    sources = [path for path in (here.parents[2] / "src/cli/transfer").glob("*.*")
               if "_test" not in path.name and path.suffix in (".h", ".cc")]
    code = re.sub("(?m)^ *//.*", "", "".join(path.read_text() for path in sources))
    flag = r"--[a-z][a-z-]+"
    named = set(re.findall(flag, " ".join(re.findall('".*"', code))))
    assert "--pad-rows" in named
    named.remove("--temp-dir")  # Only a full disk leads to it.
    assert named - set(re.findall(flag, here.read_text())) == set()
