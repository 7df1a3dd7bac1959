# SPDX-License-Identifier: Apache-2.0
"""Runs the ```sh blocks of a page in docs/ as written.

    with Shell(tmp_path) as shell:
        shell.follow("etcd/kubernetes.md", "Create certificates", "Start Firn")

A block that is not meant to run names another language, such as ```text."""
import contextlib
import os
import pathlib
import re
import select
import shlex
import subprocess

import pytest

from namespaces import private_network
from program import PROGRAM
from waiting import until

DOCS = pathlib.Path(__file__).resolve().parents[2] / "docs"
BLOCK_SECONDS_MAX = 300
SUCCEEDED = "the-command-succeeded"
HEADING_OR_BLOCK = re.compile(r"^#+ ([^\n]+)|^```(\w*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
GET = re.compile(r"^firn get (?!.*(?:--raw|--json|[|>]))[^#\n]*?(?= +#|$)", re.MULTILINE)


def as_on_terminal(commands: str) -> str:
    """Adds the line end that `firn get` prints for a reader. A Shell's output goes to a file."""
    return GET.sub(r"\g<0>; echo", commands)


def sections(page: str) -> dict[str, str]:
    """Maps each heading that has commands to those commands, in page order."""
    found: dict[str, str] = {}
    current = ""
    for heading, language, commands in HEADING_OR_BLOCK.findall((DOCS / page).read_text()):
        assert heading not in found or not heading, f"{page} repeats the heading {heading}"
        current = heading or current
        if language == "sh":
            found[current] = found.get(current, "") + as_on_terminal(commands)
    assert found, f"{page} has no sh blocks"
    return found


def archive_headings(page: str, *, embedded: bool) -> list[str]:
    """Splits a page of docs/archive between two tests. The library's sections run Python."""
    return [heading for heading, commands in sections(page).items()
            if ("python3 " in commands) == embedded]


class Shell(contextlib.ExitStack):
    """One bash session, so variables, functions and background jobs carry over between blocks.

    The shell and the body of the `with` statement share a private network, where pages can use
    default ports. All of the shell's processes end with it. `directory` is its working and home
    directory. PATH starts with the folder of FIRN_PROGRAM, followed by `programs`."""

    def __init__(self, directory: pathlib.Path, *programs: pathlib.Path) -> None:
        super().__init__()
        self.directory = directory
        self._output = directory / ".output"
        path = os.pathsep.join(map(str, [os.path.dirname(PROGRAM), *programs, os.environ["PATH"]]))
        with contextlib.ExitStack() as stack:
            stack.enter_context(private_network())
            self._bash = stack.enter_context(subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "unshare", "--pid", "--kill-child",
                 "--mount-proc", "bash", "-Eeuo", "pipefail"],
                cwd=directory, env={"PATH": path, "HOME": str(directory), "LANG": "C.UTF-8"},
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0))
            stack.callback(self._bash.kill)
            self.run("""trap 'echo "exit code $?: $BASH_COMMAND" >&2' ERR""")
            self.push(stack.pop_all())

    def run(self, commands: str) -> str:
        """Returns the commands' output. Fails the test at the first command that fails."""
        assert self._bash.stdin and self._bash.stdout
        self._output.unlink(missing_ok=True)  # Earlier background jobs may still write to it.
        line = f"eval {shlex.quote(commands)} </dev/null &>{shlex.quote(str(self._output))}"
        self._bash.stdin.write(f"{line}; echo\n".encode())
        ended = select.select([self._bash.stdout], [], [], BLOCK_SECONDS_MAX)[0]
        if not ended or not self._bash.stdout.read(1):
            pytest.fail(f"commands {'failed' if ended else 'timed out'}:\n{commands}{self.log()}",
                        False)
        return self._output.read_text(errors="replace")

    def follow(self, page: str, *headings: str) -> str:
        """Runs these sections of a page, or the whole page. Returns the output."""
        commands = sections(page)
        return "".join(self.run(commands[heading]) for heading in headings or commands)

    def await_success(self, command: str) -> None:
        """Repeats the command until it succeeds."""
        until(lambda: SUCCEEDED in self.run(f"if {command}; then echo {SUCCEEDED}; fi"),
              command, self, seconds=BLOCK_SECONDS_MAX, interval=0.2)

    def log(self) -> str:
        """The end of the last commands' output, and of each log in the directory."""
        return "".join(f"\n--- {log.name}\n{log.read_text(errors='replace')[-2000:]}"
                       for log in [self._output, *sorted(self.directory.glob("*.log"))])
