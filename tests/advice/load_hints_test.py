# SPDX-License-Identifier: Apache-2.0
"""Follows the hints of `firn load` and `firn dump` that concern keyspaces, lifetimes and stored keys.
tests/smoke/load_advice_test.py follows those about the syntax of a file."""
import re

from user import ETCD_KEYS, GONE, follows, hints, put


@follows(*hints("cli/transfer/row_numberer.h", "--key-prefix"))
def test_numbers_that_run_out_start_again_under_a_prefix(user):
    user.copy("database", "db")
    load = "firn load - --format csv --data db --number-rows --value name"
    user.fail(f"{load} --first-number {'9' * 12}", "name\nAnn\nBob\n")
    user.run(f"{load} --key-prefix b:", "name\nAnn\nBob\n")
    user.check_database("db", put("b:000000000001", "Ann") | put("b:000000000002", "Bob"))


@follows(*hints("cli/commands/load.cc", "--no-expiry"))
def test_an_expired_row_loads_as_a_permanent_one(user):
    user.copy("database", "db")
    user.write("old.jsonl", '{"key":"counter","value":"1","expires_at_ms":1000}\n')
    user.fail("firn load old.jsonl --data db --strict")
    user.run("firn load old.jsonl --data db --strict --no-expiry")
    user.check_database("db", put("counter", "1"))


def test_a_dump_of_a_keyspace_with_a_lifetime_keeps_its_permanent_keys(user):
    user.copy("database", "db")
    user.copy("database", "copy")
    user.run("firn dump --data db --keyspace sessions |"
             "firn load - --data copy --keyspace sessions --strict")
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
    assert "--no-expiry" in user.fail(copy)  # For the keyspace's lifetime.
    user.fail(f"{copy} --lifetime keep")  # For the expiry of its keys.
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
    user.fail("firn dump")
    user.run("firn del --etcd --prefix /")
    user.fail("firn dump --etcd | firn load - --etcd --node new:7101")
    user.run("firn dump --etcd --mark-empty | firn load - --etcd --node new:7101;"
             "firn dump --no-etcd --strict | firn load - --node new:7101")
    user.check_cluster(etcd_changes=dict.fromkeys(ETCD_KEYS, GONE), flags="--node new:7101")
