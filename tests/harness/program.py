# SPDX-License-Identifier: Apache-2.0
"""Runs a command of the program under test, which FIRN_PROGRAM names."""
import os
import subprocess
from typing import Any

from waiting import LONG_SECONDS_MAX

PROGRAM = os.path.abspath(os.environ.get("FIRN_PROGRAM", "build/program/bin/firn"))
COMMAND_SECONDS_MAX = LONG_SECONDS_MAX
OUTPUT_SHOWN_MAX = 2000


def clean_environment(**more: str) -> dict[str, str]:
    """Omits the tests' variables, which the program would read as settings, and those that would
    send it to a container's agent for credentials."""
    kept = {name: value for name, value in os.environ.items()
            if not name.startswith(("FIRN_", "ETCD", "GRPC_", "AWS_CONTAINER_"))}
    return {**kept, **more}


def try_run(*words: object, given: str | bytes = "", text: bool = True,
            cwd: str | os.PathLike[str] | None = None, program: str = PROGRAM,
            **environment: str) -> subprocess.CompletedProcess[Any]:
    """Runs a command with `given` as its input. Its output must be UTF-8 if `text` is true."""
    assert "input" not in environment, "this would set a variable: use `given`"
    command: list[Any] = [word if isinstance(word, bytes) else str(word) for word in words]
    done = subprocess.run([program, *command],
                          input=given.encode() if isinstance(given, str) else given,
                          capture_output=True, cwd=cwd, env=clean_environment(**environment),
                          timeout=COMMAND_SECONDS_MAX, check=False)
    if not text:
        return done
    return subprocess.CompletedProcess(done.args, done.returncode, done.stdout.decode(),
                                       done.stderr.decode())


def run(*words: object, exit_code: int = 0, **options: Any) -> subprocess.CompletedProcess[Any]:
    """Like `try_run`, but fails the test on any other exit code."""
    done = try_run(*words, **options)
    assert done.returncode == exit_code, (
        words, done.returncode, done.stdout[-OUTPUT_SHOWN_MAX:], done.stderr[-OUTPUT_SHOWN_MAX:])
    return done
