# SPDX-License-Identifier: Apache-2.0
"""A user at a shell, who reads what Firn prints and does as it says."""
import contextlib
import os
import re
import shlex
import shutil
import subprocess
import sys

import pytest

import finding
import firn
from mixed_sample import LEASED, NEVER, contents, sample_in, write_sample
from program import COMMAND_SECONDS_MAX, PROGRAM, clean_environment
from servers import ETCD, Server

CLAIMED = set()  # The advice of all imported tests.
# What examples name, and what takes its place in the user's folder and network.
STAND_INS = {"/var/lib/": "lib-", "/tmp/n1": "n1", "/etc/firn/": "", "s3://bucket/": "bucket/",
             "old:": "127.0.0.1:", "db1:": "127.0.0.1:", "10.0.0.2:": "127.0.0.1:",
             "new:": "127.0.0.2:", "other:": "127.0.0.2:", "10.0.0.4:": "127.0.0.4:"}
ETCD_KEYS = {("", b"/app/config"): (b"blue", NEVER), ("", b"/app/lock"): (b"me", LEASED),
             ("", b"/registry/secrets/a"): (b"s", NEVER)}
GONE = object()
needs_etcd = pytest.mark.skipif(not ETCD, reason="etcd is not installed: apt-get install etcd-server")


def follows(*advice):
    """Marks a test with the names of the advice that it follows (see finding.py)."""
    CLAIMED.update(advice)
    return pytest.mark.follows(*advice)


def hints(source, *remedies):
    return [f"src/{source}: {remedy}" for remedy in remedies]


def put(key, value, expiry=NEVER, keyspace=""):
    return {(keyspace, key.encode()): (value.encode(), expiry)}


def gone(*keys, keyspace=""):
    """The key None stands for the keyspace itself."""
    return {(keyspace, key and key.encode()): GONE for key in keys}


def changed(data, changes):
    return {place: entry for place, entry in {**data, **changes}.items() if entry is not GONE}


def quoted(said, start):
    """The command in a message that begins with these words."""
    found = re.search(rf"(?m)(?:(['`])|^  )({start}.*?)(?(1)\1|$)", said.replace("\\\n", ""))
    assert found, said
    return found[2]


class User(contextlib.ExitStack):
    """Works in `folder`. Its servers end with it."""

    python = shlex.quote(sys.executable)

    def __init__(self, folder, sample=None):
        super().__init__()
        self.folder, self.sample, self.stand_ins = folder, sample, dict(STAND_INS)
        self._history = []  # Commands, each with a function that returns its output.
        self.environment = {"PATH": f"{os.path.dirname(PROGRAM)}:{os.environ['PATH']}",
                             "HOME": str(folder), "FIRN_TICK": "20ms"}

    def _localize(self, text):
        for name, stand_in in self.stand_ins.items():
            text = re.sub(rf"(?<![\w/.]){re.escape(name)}", stand_in, text)
        return text

    def _shell(self, command):
        command = self._localize(command)
        assert not re.search(r"s3://| /(etc|mnt|var)/", command), f"add a stand-in for {command}"
        return ["bash", "-euo", "pipefail", "-c", f"cd {shlex.quote(str(self.folder))}\n{command}"]

    def attempt(self, command, given=""):
        done = subprocess.run(self._shell(command), input=given, capture_output=True, check=False,
                              encoding="utf-8", env=clean_environment(**self.environment),
                              timeout=COMMAND_SECONDS_MAX)
        self._history.append((command, lambda: done.stdout + done.stderr))
        return done

    def run(self, command, given=""):
        """Returns all that the command prints."""
        done = self.attempt(command, given)
        assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def fail(self, command, given=""):
        done = self.attempt(command, given)
        assert done.returncode != 0, f"{command}\n{done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def launch(self, command):
        server = self.enter_context(Server())
        server.launch(self._shell(f"exec env {command}"), **self.environment)
        self._history.append((command, server.log))
        return server

    def start(self, command, probe="firn count --node 127.0.0.1:7101"):
        server = self.launch(command)
        self.repeat(probe, server)
        return server

    def repeat(self, command, server):
        server.await_condition(lambda: self.attempt(command).returncode == 0, command)

    def serve(self, data, flags="", host=1):
        """Starts a node on the default ports of a loopback address."""
        address = f"127.0.0.{host}"
        return self.start(f"firn serve --data {data} --listen {address}:7101 --http-listen '' "
                          f"--peer-listen {address}:7201 --etcd-listen {address}:2379 {flags}",
                          f"firn count --etcd --node {address}:7101")

    def copy(self, name, to):
        """Copies the sample's "database" or "node"."""
        shutil.copytree(self.sample.folder / name, self.folder / self._localize(to))

    def archive_sample(self, path, archive, **options):
        """Copies the sample's database, and makes it the writer of a new archive."""
        self.copy("database", path)
        with firn.open(self.folder / path, archive=self.folder / archive, **options) as database:
            database.sync_archive()

    def serve_sample(self, flags=""):
        self.copy("node", "node")
        return self.serve("node", flags)

    def write(self, name, text):
        (self.folder / name).write_bytes(text if isinstance(text, bytes) else text.encode())

    def data(self, flags=""):
        """All keys and keyspaces of a store, by default of the node at the default address."""
        done = self.attempt(f"firn dump {flags} {'' if '--data' in flags else '--timeout 60'}")
        assert done.returncode == 0, done.stderr
        return contents(done.stdout)

    def check_cluster(self, changes=(), etcd_changes=(), flags=""):
        """Checks that both APIs have the sample, with exactly these changes."""
        assert self.data(f"--no-etcd {flags}") == changed(self.sample.in_node, dict(changes))
        assert self.data(f"--etcd {flags}") == changed(ETCD_KEYS, dict(etcd_changes))

    def check_database(self, path, changes=()):
        assert self.data(f"--data {path}") == changed(self.sample.in_database, dict(changes))

    def check_has_followed(self, advice):
        """An example must have run. A hint must have appeared, and a later command must obey it."""
        commands = [command for command, _ in self._history]
        if advice in finding.examples():
            assert any(advice == command or f"'{advice}'" in command for command in commands), (
                f"the test has not run {advice}")
            return
        source, remedy = advice.split(": ")
        parts = [part for text in finding.messages(source) for part in re.split(r"%\w+", text)
                 if remedy in finding.remedies_in(part)]
        shown = [step for step, (_, output) in enumerate(self._history)
                 if any(part in output() for part in parts)]
        assert shown, f"the test has seen no message with {advice}"
        assert any(remedy in command for command in commands[shown[0] + 1:]), (
            f"the test has seen {advice}, but has not followed it")


class Sample:
    """A database and a stopped node with mixed_sample's data, and the node also with ETCD_KEYS."""

    def __init__(self, folder):
        self.folder = folder
        write_sample(folder / "database")
        with User(folder) as user:
            node = user.serve("node")
            write_sample("firn://127.0.0.1?timeout=60s")
            user.run("firn put --etcd /app/config blue; firn put --etcd /app/lock me --ttl 1d;"
                     "firn put --etcd /registry/secrets/a s")
            self.in_database = sample_in(user.run("firn dump --data database"))
            self.in_node = sample_in(user.run("firn dump --no-etcd"))
            assert node.stop() == 0
