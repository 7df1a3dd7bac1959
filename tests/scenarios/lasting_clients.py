# SPDX-License-Identifier: Apache-2.0
"""The clients of lasting_test.py, behind one interface. A new client needs only an agent with the
requests open, put, get, start_get and close, and its name in CLIENTS."""
import concurrent.futures
import contextlib
import itertools
import json
from collections.abc import Callable, Sequence
from typing import Any

import pytest

from agent import LANGUAGES, Agent
from agent_commands import PYTHON_CLIENTS, command_of
from program import PROGRAM, run
from servers import Server

CLIENTS = (*LANGUAGES, *PYTHON_CLIENTS, "commands")
# Their agents have the request start_get. The others close only between calls.
CLOSE_DURING_A_CALL = ("python", "node", "go", *PYTHON_CLIENTS, "commands")


class Library:
    """A program that keeps one handle open."""

    def __init__(self, name: str, wrapper: Sequence[str]) -> None:
        self._agent = Agent("python" if name in PYTHON_CLIENTS else name,
                            [*wrapper, *command_of(name)])
        self.open, self.put, self.get = self._agent.open, self._agent.put, self._agent.get
        self.start_get, self.kill = self._agent.start_get, self._agent.kill

    def expect(self, key: str, value: str) -> None:
        is_equal = self.get(key) == value  # A large value would fill the report.
        assert is_equal, f"{key} has another value"

    def close(self) -> None:
        self._agent.call("close")
        self._agent.end()


class Commands:
    """Reads through one `firn watch`, which must last. Each write is a command of its own."""

    def __init__(self, wrapper: Sequence[str]) -> None:
        self.url = ""  # Of the next write.
        self._wrapper = wrapper
        self._watch = Server()
        self._watch.wrapper = wrapper
        self.kill = self._watch.end

    def _run(self, *words: str) -> None:
        program, *arguments = *self._wrapper, PROGRAM, *words, "--endpoints", self.url
        run(*arguments, program=program)

    def open(self, url: str) -> None:
        self.url = url
        self._run("flush", "--keep-changes", "1h")
        self._watch.launch([PROGRAM, "watch", "--json", "--endpoints", url])
        self._watch.await_log("watching from")

    def put(self, key: str, value: str) -> None:
        self._run("put", key, value)

    def expect(self, key: str, value: str) -> None:
        def is_printed() -> bool:
            changes = (json.loads(line) for line in self._watch.log().split("\n")[:-1]
                       if line.startswith("{"))
            return any((each["key"], each["value"]) == (key, value) for each in changes)

        self._watch.await_condition(is_printed, f"the watch prints {key}")

    def start_get(self, key: str) -> None:
        """The watch is always waiting."""

    def close(self) -> None:
        self._watch.check_alive()
        self._watch.stop()


class Clients(contextlib.ExitStack):
    """Takes each step with all clients at once, so that they share a failure and its waits. A client
    that fails a step takes no further one."""

    def __init__(self, names: Sequence[str]) -> None:
        super().__init__()
        self.failures: dict[str, BaseException] = {}
        self.running: dict[str, Any] = {}
        self._names = names
        self._values = map(str, itertools.count())
        # The threads outlive the processes that they start, which would die with them.
        self._threads = self.enter_context(concurrent.futures.ThreadPoolExecutor(len(names)))

    def each(self, step: Callable[[str, Any], object]) -> None:
        futures = {name: self._threads.submit(step, name, client)
                   for name, client in self.running.items()}
        for name, future in futures.items():
            if error := future.exception():
                self.failures[name] = error
                self.running.pop(name).kill()

    def open(self, url_of: Callable[[str], str], wrapper: Sequence[str] = ()) -> None:
        """Ends with a write and a read, so that each client has a connection and a session."""
        for name in self._names:
            try:
                client = Commands(wrapper) if name == "commands" else Library(name, wrapper)
            except pytest.skip.Exception as missing:
                self.failures[name] = missing
            else:
                self.running[name] = client
                self.callback(client.kill)
        self.each(lambda name, client: client.open(url_of(name)))
        self.write_and_read()

    def write_and_read(self) -> None:
        """Every call must succeed: a program never sees the failure."""
        value = next(self._values)
        self.each(lambda name, client: (client.put(name, value), client.expect(name, value)))

    def shut_down(self) -> None:
        self.each(lambda _, client: client.close())
