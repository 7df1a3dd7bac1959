# SPDX-License-Identifier: Apache-2.0
"""Runs the manual's examples, which continue each other, and compares what they print."""
from database_client import put, refused
from pages import DOCS, HEADING_OR_BLOCK


def run_examples(page, db, names):
    """Returns the page's text."""
    text = (DOCS / "server" / page).read_text()
    for _, language, code in HEADING_OR_BLOCK.findall(text):
        if language == "python":
            exec(code.replace("127.0.0.1:7101", db.node.addresses["client"]), names)
    return text


def test_queue_worker_that_keeps_losing_holds_the_whole_queue(db):
    names, seen = {}, []
    run_examples("transactions.md", db, names)
    db.commit(*(put(b"job/%d" % number) for number in range(3)))

    def lose_twice(result):
        seen.append(result.entries[0].key)
        if len(seen) <= 2:
            db.call("Delete", key=seen[-1])
        else:
            with refused("OVERLOADED"):
                db.call("Delete", key=seen[-1])
        return names["take_job"](result)
    names["transact"]([names["first_job"]], lose_twice)
    assert seen == [b"job/0", b"job/1", b"job/2"]


def test_examples_print_what_the_pages_show(db, capsys):
    names = {}
    for page in "transactions.md", "keyspaces.md", "changes.md":
        text = run_examples(page, db, names)
        assert f"```text\n{capsys.readouterr().out}```" in text
