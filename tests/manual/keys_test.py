# SPDX-License-Identifier: Apache-2.0
"""Follows the pages about the commands on keys, and checks what their --help adds."""
import pathlib
from collections.abc import Iterator

import pytest

from pages import DOCS, Shell, sections

START = "Start a server"


@pytest.fixture(name="served")
def _served(tmp_path: pathlib.Path) -> Iterator[Shell]:
    with Shell(tmp_path) as shell:
        shell.follow("data/keys.md", START)
        shell.await_success("firn count --etcd")
        yield shell


@pytest.mark.parametrize("page, prefix", [("data/keys.md", ""), ("data/changes.md", "Watch")])
def test_examples_print_what_the_page_shows(served: Shell, page: str, prefix: str) -> None:
    headings = [heading for heading in sections(page)
                if heading.startswith(prefix) and heading != START]
    assert headings
    for heading in headings:
        assert f"```text\n{served.follow(page, heading)}```" in (DOCS / page).read_text()


def test_etcds_keys_are_separate_and_can_be_watched_and_leased(served: Shell) -> None:
    served.run("firn put --etcd /app/color blue")
    # On a busy machine, the look into the other API needs more than its default time.
    assert served.run("firn get /app/color --timeout 60 || true") == (
        "firn get: no such key\nfirn get: etcd's API has this key: pass --etcd\n")
    served.run("firn del --etcd /app/color")
    assert served.run("firn watch --etcd --prefix /app/ --from-revision 2 --limit 2") == (
        "firn watch: watching from revision 2\n2\tput\t/app/color\tblue\n3\tdel\t/app/color\n"
        "firn watch: stopped; to go on, pass --from-revision 4\n")
    assert served.run("firn cas --etcd /app/lock --if-absent --ttl 90s me") == "revision 4\n"
    served.run("firn put --keyspace sessions --create --ttl 30m 7 open")


def test_a_watch_shows_a_deleted_prefix_as_a_range(shell: Shell) -> None:
    shell.run("firn put --data db --create --keep-changes 1h user:1 Alice")
    assert shell.run("firn del --data db --prefix user:") == "1 key deleted, revision 2\n"
    assert shell.run(
        "firn watch --data db --prefix user: --from-revision 1 --limit 2 --json 2>/dev/null") == (
        '{"revision":1,"type":"put","key":"user:1","value":"Alice"}\n'
        '{"revision":2,"type":"del-range","key":"user:","end":"user;"}\n')


def test_batch_and_shell_read_escaped_and_quoted_words(shell: Shell) -> None:
    shell.run(r"printf 'put user:2 Bob\\x20B.\n' | firn batch --data db --create")
    assert shell.run("""firn shell --data db <<'END'
get user:2
put "user 3" "Carol C."
put "user 4" {"name": "Dan D."}
del --prefix user:
json on
scan user
END""").splitlines() == [
        "Bob B.", "1 key deleted", '{"key":"user 3","value":"Carol C."}',
        r'{"key":"user 4","value":"{\"name\": \"Dan D.\"}"}']
