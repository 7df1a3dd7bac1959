# SPDX-License-Identifier: Apache-2.0
"""Checks histories of transactions with tests/serializability, whose history.go has their format."""
import json
import pathlib
import subprocess

from go_toolchain import find_go

SOURCE = pathlib.Path(__file__).resolve().parents[1] / "serializability"


class HistoryChecker:
    """Builds the checker in `folder`. Its checks return the violations as text, or "" if none."""

    def __init__(self, folder):
        self.program = folder / "check_histories"
        subprocess.run([find_go(), "build", "-buildvcs=false", "-o", self.program], cwd=SOURCE,
                       check=True)

    def check_files(self, *paths):
        result = subprocess.run([self.program, *paths], stdout=subprocess.PIPE, text=True, check=False)
        assert result.returncode == (1 if result.stdout else 0), "the checker has crashed"
        return result.stdout

    def check(self, transactions):
        path = self.program.with_name("history.jsonl")
        path.write_text("".join(json.dumps(transaction) + "\n" for transaction in transactions))
        return self.check_files(path)
