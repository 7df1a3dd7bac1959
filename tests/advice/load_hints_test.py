# SPDX-License-Identifier: Apache-2.0
"""Follows the hints of `firn load` and `firn dump`, and compares all data afterwards."""
import re

import pytest

import finding
from mixed_sample import DAY, Lifetime
from user import ETCD_KEYS, GONE, follows, hints, put

ANN, FIRST, SECOND = '{"id":"1","name":"Ann"}', "000000000001", "000000000002"
NAMES = "--key id --value name"
# The file with the hint, the input, the flags of the first attempt, the flags that the hint adds,
# and the resulting keys. Brackets enclose flags that the hint replaces, and braces what it leaves
# to the user.
CASES = [
    ("text_input.h", b"id,name\n1,Ren\xe9\n", NAMES, "--encoding windows-1252", {"1": "René"}),
    ("byte_source.cc", b"id,name\n1,Ren\xe9\n", f"{NAMES} [--encoding ascii]",
     "--encoding {windows-1252}", {"1": "René"}),
    ("file_reader.cc", "{id},name\n1, Ann\n", "--key '{id}' --value name --trim", "--format csv",
     {"1": "Ann"}),
    ("dialect_check.cc", "id\tname\n1\ta\\tb\n", NAMES, "--unescape", {"1": "a\tb"}),
    ("dialect_check.cc", "id\tname\n1\tC:\\temp\n", NAMES, "--keep-backslashes", {"1": "C:\\temp"}),
    ("dialect_check.cc", 'id,name\n1,"a \\"b\\""\n', NAMES, "--unescape-quotes", {"1": 'a "b"'}),
    ("dialect_check.cc", "id,name\n1,\\N\n", "--key id", "--null '\\N'",
     {"1": '{"id":"1","name":null}'}),
    ("dialect_check.cc", 'id\tname\n1\t"Heroes"\n', NAMES, "--no-quotes", {"1": '"Heroes"'}),
    ("dialect_check.cc", 'id\tname\n1\t"Heroes"\n', NAMES, "--quotes", {"1": "Heroes"}),
    ("dialect_check.cc", "id,name\n1,'007\n", NAMES, "--apostrophes remove", {"1": "007"}),
    ("json_advice.cc", f'{{"rows":[{ANN}]}}', NAMES, '--array "rows"', {"1": "Ann"}),
    ("json_advice.cc", '{"id":{"0":1,"1":2},"name":{"0":"Ann","1":"Bob"}}', NAMES, "--transpose",
     {"1": "Ann", "2": "Bob"}),
    ("json_advice.h", ANN, "", "--members", {"id": "1", "name": "Ann"}),
    ("json_row.h", ANN, "", "--key {id}", {"1": ANN}),
    ("json_row.h", f"{ANN}\n{ANN}\n", "", "--number-rows", {FIRST: ANN, SECOND: ANN}),
    ("json_row.cc", '{"key":"a"}', "", "--key {key}", {"a": '{"key":"a"}'}),
    ("json_row.cc", '[[1,"Ann"]]', "[--key id]", "--number-rows", {FIRST: '[1,"Ann"]'}),
    ("json_row.cc", '["Ann"]', "--number-rows --bad-rows bad.jsonl", "--value 0", {FIRST: "Ann"}),
    ("json_row.cc", '{"key":"a","value":"\\ud83d"}\n{"key":"b","value":"1"}\n', "",
     "--bad-rows {bad.jsonl}", {"b": "1"}),
    ("staged_load.cc", "id,name\n1,Ann\n1,Bob\n", NAMES, "--duplicates first", {"1": "Ann"}),
    ("staged_load.cc", "id,name\n1,Ann\n1,Bob\n", "[--key id] --value name", "--key {id,name}",
     {"1:Ann": "Ann", "1:Bob": "Bob"}),
    ("staged_load.cc", "id,name\n1,Ann\n1,Bob\n", NAMES, "--number-rows",
     {f"1:{FIRST}": "Ann", f"1:{SECOND}": "Bob"}),
    ("table_frame.cc", "id,a,b,c\n--,-,-,-\n1,Ann,x,y\n", "--key id --value a", "--header-rows 2",
     {"1": "Ann"}),
    ("table_frame.cc", "id|name\n--------|--------\n1|Ann\n", NAMES, "--trim", {"1": "Ann"}),
    ("table_frame.h", "id  name\n--  ----\n1   Ann\n", NAMES, "--trim", {"1": "Ann"}),
    ("table_header.cc", "id,name\n1,Ann\n", "", "--key {id}", {"1": ANN}),
    ("table_header.cc", "id,name\n1,Ann\n", "", "--number-rows", {FIRST: ANN}),
    ("table_header.cc", "1,Ann\n", NAMES, "--columns {id,name}", {"1": "Ann"}),
    ("table_header.cc", "a;id;b,id,c\n1;2;3,4,5\n", "--key id", "--separator {,}",
     {"4": '{"a;id;b":"1;2;3","id":"4","c":"5"}'}),
    ("table_header.cc", "exported,today\nby,Bob\nid,name\n1,Ann\n", NAMES, "--skip 2", {"1": "Ann"}),
    ("table_header.cc", "2024,name\n1,Ann\n", "--number-rows", "--header-rows 1",
     {FIRST: '{"2024":"1","name":"Ann"}'}),
    ("table_header.cc", "1\n2;Bob\n", f"{NAMES} --columns id,name", "--pad-rows{ }--separator {';'}",
     {"1": "", "2": "Bob"}),
    ("table_reader.cc", "id,name\n1,Ann\n2\n", NAMES, "--pad-rows", {"1": "Ann", "2": ""}),
    ("table_reader.cc", "id,name\n1 ,Ann\n", NAMES, "--trim", {"1": "Ann"}),
    ("table_reader.cc", "id,name,weight\n,,kg\n1,Ann,60\n", NAMES, "--header-rows {2}", {"1": "Ann"}),
    ("table_reader.cc", 'id,name\n1,"Ann" A.\n2,12"\n', f"{NAMES} --bad-rows bad.jsonl", "--no-quotes",
     {"1": '"Ann" A.', "2": '12"'}),
    ("table_reader.cc", "id  name\n--- ----\n  1 Ann\n", "--number-rows --trim", "--key {id}",
     {f"1:{FIRST}": ANN}),
    ("table_reader.cc", "id,name,\n1,Ann,x\n", "--key id", "--skip {1 }--columns {id,name,note}",
     {"1": '{"id":"1","name":"Ann","note":"x"}'}),
    ("table_row.cc", 'id,name\n1,"Ann" A.\n', NAMES, "--no-quotes", {"1": '"Ann" A.'})]


def case(source, text, flags, added, keys):
    advice = hints(f"cli/transfer/{source}", *re.findall(finding.FLAG, added))
    return pytest.param(text, flags, added, keys, marks=follows(*advice), id=f"{source} {added}")


@pytest.mark.parametrize("text, flags, added, keys", [case(*row) for row in CASES])
def test_the_advised_flag_loads_the_rows_that_were_meant(user, text, flags, added, keys):
    user.copy("database", "db")
    user.write("file", text)
    said = user.fail(f"firn load file --data db --strict {re.sub('[][]', '', flags)}")
    assert all(part.strip() in said for part in re.split(r"\{.*?\}", added)), said
    user.check_database("db")
    flags = re.sub(r"\[.*\]", "", flags)
    user.run(f"firn load file --data db --strict {flags} {re.sub('[{}]', '', added)}")
    user.check_database("db", {place: entry for key, value in keys.items()
                               for place, entry in put(key, value).items()})


@follows(*hints("cli/commands/load.cc", "--append", "--first-number"))
def test_numbered_rows_are_appended_or_replaced(user):
    user.copy("database", "db")
    load = "firn load - --format csv --data db --number-rows --value name --strict"
    user.run(load, "name\nAnn\n")
    assert "--first-number 1" in user.fail(load, "name\nBob\n")
    user.run(f"{load} --append", "name\nBob\n")
    user.run(f"{load} --first-number 1", "name\nCy\n")
    user.check_database("db", put(FIRST, "Cy") | put(SECOND, "Bob"))


@follows(*hints("cli/transfer/row_numberer.h", "--key-prefix"))
def test_numbers_that_run_out_start_again_under_a_prefix(user):
    user.copy("database", "db")
    load = "firn load - --format csv --data db --number-rows --value name"
    user.fail(f"{load} --first-number {'9' * 12}", "name\nAnn\nBob\n")
    user.run(f"{load} --key-prefix b:", "name\nAnn\nBob\n")
    user.check_database("db", put(f"b:{FIRST}", "Ann") | put(f"b:{SECOND}", "Bob"))


@follows(*hints("cli/commands/load.cc", "--no-expiry"))
def test_an_expired_row_loads_as_a_permanent_one(user):
    user.copy("database", "db")
    user.write("old.jsonl", '{"key":"counter","value":"1","expires_at_ms":1000}\n')
    user.fail("firn load old.jsonl --data db --strict")
    user.run("firn load old.jsonl --data db --strict --no-expiry")
    user.check_database("db", put("counter", "1"))


@follows(*hints("cli/commands/load.cc", "--keyspace"))
def test_a_whole_dump_keeps_the_permanent_keys_of_a_keyspace_with_a_lifetime(user):
    user.copy("database", "db")
    user.copy("database", "copy")
    copy = "firn dump --data db --keyspace sessions | firn load - --data copy --keyspace sessions"
    user.fail(f"{copy} --strict")
    assert "gives its lifetime to 1 row" in user.run(copy)
    user.check_database("copy", put("admin", "permanent", Lifetime(6 * DAY), "sessions"))
    user.run("firn dump --data db | firn load - --data copy --strict")
    user.check_database("copy")


@follows(*hints("cli/transfer/record_writer.h", "--keyspace", "--no-keyspaces", "--no-expiry"))
def test_a_table_omits_only_what_its_flags_name(user):
    user.copy("database", "db")
    dump = "firn dump --data db --format csv"
    user.fail(dump)
    user.run(f"{dump} --keyspace orders | firn load - --format csv --data orders")
    assert user.data("--data orders") == put("order:reserved", "cake") | put("total", "-3")
    user.fail(f"{dump} --no-keyspaces --start s")
    user.run(f"{dump} --no-keyspaces --start s --no-expiry | firn load - --format csv --data rest")
    assert user.data("--data rest") == put("session:1", "open") | put("user:guest", "Gil")


@follows(*hints("cli/transfer/staged_load.cc", "--keyspace", "--key-prefix", "--no-expiry"))
def test_a_keyspace_moves_to_etcds_api_under_a_prefix(user):
    user.serve_sample()
    user.fail("firn dump --no-etcd | firn load - --etcd")
    copy = "firn dump --keyspace cache | firn load - --etcd --key-prefix cache/"
    user.fail(copy)
    user.run(f"{copy} --no-expiry")
    user.check_cluster(etcd_changes=put("cache/page:1", "<p>"))


@follows(*hints("cli/transfer/staged_load.cc", "--etcd"))
def test_leased_keys_load_into_etcds_api(user):
    user.serve_sample()
    user.run("firn dump --etcd > keys.jsonl; firn del --etcd --prefix /")
    user.fail("firn load keys.jsonl")
    user.run("firn load keys.jsonl --etcd")
    user.check_cluster()


@follows(*hints("cli/transfer/staged_load.cc", "--escaped", "--end", "--start"))
def test_a_range_omits_only_the_keys_that_a_cluster_reserves(user):
    user.copy("database", "db")
    user.run("firn put --data db --hex ffffffff01 01")
    user.serve("empty")
    said = user.fail("firn dump --data db | firn load -")
    flags = re.search(r"--escaped --end '.*?'", said)[0]
    user.run(f"firn dump --data db {flags} | firn load -")
    user.run(f"firn dump --data db --keyspace sessions {flags.replace('--end', '--start')} |"
             "firn load - --keyspace sessions")
    assert user.data("--no-etcd") == user.sample.in_database


@follows(*hints("cli/commands/dump.cc", "--etcd", "--no-etcd"),
         *hints("cli/transfer/file_reader.cc", "--mark-empty"))
def test_two_dumps_copy_both_apis_even_if_one_is_empty(user):
    user.serve_sample()
    user.serve("empty", host=2)
    user.fail("firn dump --strict")
    user.run("firn del --etcd --prefix /")
    user.fail("firn dump --etcd | firn load - --etcd --node new:7101")
    user.run("firn dump --etcd --mark-empty | firn load - --etcd --node new:7101;"
             "firn dump --no-etcd --strict | firn load - --node new:7101")
    user.check_cluster(etcd_changes=dict.fromkeys(ETCD_KEYS, GONE), flags="--node new:7101")
