# SPDX-License-Identifier: Apache-2.0
"""Runs the manual's examples, which continue each other, and compares what they print."""
from pages import DOCS, HEADING_OR_BLOCK


def test_examples_print_what_the_pages_show(db, capsys):
    names = {}
    for page in "transactions.md", "keyspaces.md", "changes.md":
        text = (DOCS / "server" / page).read_text()
        for _, language, code in HEADING_OR_BLOCK.findall(text):
            if language == "python":
                exec(code.replace("127.0.0.1:7101", db.node.addresses["client"]), names)
        assert f"```text\n{capsys.readouterr().out}```" in text
