# SPDX-License-Identifier: Apache-2.0
"""Interprets a Dockerfile in a minimal Debian and runs the result, so that the test needs no
container engine. Supports only the instructions that packaging/Dockerfile uses."""
import json
import pathlib
import re
import shlex
import shutil
import string

from bare_debian import Container

BASE = "debian:12-slim"


def instructions(text):
    """Parses (instruction, arguments) pairs, joining continued lines."""
    lines = [line for line in text.splitlines() if not line.lstrip().startswith("#")]
    joined = re.sub(r"\\\n\s*", " ", "\n".join(lines))
    return [tuple(line.split(maxsplit=1)) for line in joined.splitlines() if line.strip()]


class Image:
    """The build result: files and the container's start configuration."""

    def __init__(self, dockerfile, context, system):
        self.context = pathlib.Path(context)
        self.system = system
        self.environment, self.build_arguments = {}, {}
        self.user, self.folder = "root", "/"
        self.volumes, self.ports = [], []
        self.entrypoint, self.command, self.health = [], [], []
        self.stop_signal = "SIGTERM"
        for word, rest in instructions(pathlib.Path(dockerfile).read_text(encoding="utf-8")):
            step = getattr(self, f"do_{word.lower()}", None)
            assert step is not None, f"{word}: this test does not know the instruction"
            step(rest)

    def do_from(self, rest):
        assert rest == BASE, rest

    def do_copy(self, rest):
        *patterns, target = rest.split()
        for pattern in patterns:
            found = list(self.context.glob(pattern))
            assert found, f"nothing in {self.context} is called {pattern}"
            for path in found:
                shutil.copy(path, self.system.root / target.lstrip("/"))

    def do_run(self, rest):
        self.system.run("/bin/sh", "-c", rest, environment=self.environment, user=self.user)

    def do_arg(self, rest):
        self.build_arguments.update([rest.split("=", 1)])

    def do_user(self, rest):
        self.user = string.Template(rest).substitute(self.build_arguments)

    def do_workdir(self, rest):
        assert (self.system.root / rest.lstrip("/")).is_dir(), f"{rest} would belong to root"
        self.folder = rest

    def do_volume(self, rest):
        self.volumes.append(rest)

    def do_expose(self, rest):
        self.ports += [int(port) for port in rest.split()]

    def do_env(self, rest):
        self.environment.update(word.split("=", 1) for word in shlex.split(rest))

    def do_stopsignal(self, rest):
        self.stop_signal = rest

    def do_healthcheck(self, rest):
        self.health = json.loads(rest[rest.index("CMD") + len("CMD"):])

    def do_entrypoint(self, rest):
        self.entrypoint = json.loads(rest)

    def do_cmd(self, rest):
        self.command = json.loads(rest)

    def start(self, *arguments, hostname="db1", **variables):
        """Like `docker run`. Arguments, if any, replace the image's defaults."""
        hosts = f"127.0.0.1 localhost {hostname}\n"  # Container engines write this file too.
        (self.system.root / "etc/hosts").write_text(hosts, encoding="utf-8")
        options = [f"--user={self.user}", f"--chdir={self.folder}", f"--hostname={hostname}",
                   f"--kill-signal={self.stop_signal}"]
        options += [f"--setenv={name}={value}" for name, value in (self.environment | variables).items()]
        return Container(self.system, *self.entrypoint, *(arguments or self.command),
                         options=options)
