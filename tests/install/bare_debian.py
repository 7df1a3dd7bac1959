# SPDX-License-Identifier: Apache-2.0
"""A minimal Debian, built by debootstrap from the host's apt mirror, and containers in it with
private processes, users and network. systemd-nspawn runs them, even if the host has no service
manager. Needs root."""
import contextlib
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess

DEBIAN_12, DEBIAN_13 = "bookworm", "trixie"
SECONDS_MAX = 3600  # For commands that download packages, or build.
PROGRAMS = ("debootstrap", "systemd-nspawn", "nsenter")
HAS_SERVICE_MANAGER = pathlib.Path("/run/systemd/system").is_dir()
ENVIRONMENT = {**os.environ, "SYSTEMD_NSPAWN_TMPFS_TMP": "0"}  # Use the root file system's /tmp.
# systemd-nspawn adds this to a command's output if /run is on a disk. `forget` removes the folder.
LEFT_BEHIND = re.compile(r'Attempted to remove disk file system under "/run/systemd/nspawn/.*\n\Z')


class Unavailable(Exception):
    """A minimal Debian cannot be created here. The message says why."""


def run(*words, **options):
    """Runs a command that must succeed and returns what it printed."""
    done = subprocess.run([str(word) for word in words], text=True, check=False,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, **{"timeout": SECONDS_MAX, **options})
    assert done.returncode == 0, f"{words} ended with {done.returncode}:\n{done.stdout}"
    return done.stdout


def mirror():
    """Returns apt's mirror of Debian."""
    form = "$(LABEL) $(COMPONENT) $(REPO_URI)"
    known = run("apt-get", "indextargets", "--format", form, "Identifier: Packages")
    for line in known.splitlines():
        if line.startswith("Debian main "):
            return line.split()[-1]
    raise Unavailable("apt has no packages of Debian here")


def check_available():
    if os.geteuid() != 0:
        raise Unavailable("only root can make a system")
    missing = [program for program in PROGRAMS if shutil.which(program) is None]
    if missing:
        raise Unavailable(f"there is no {', '.join(missing)}")


class BareDebian:
    """A root file system in a folder."""

    def __init__(self, root):
        self.root = pathlib.Path(root)
        self.mounts = {}  # Read-only folders of the host, by their paths in this system.

    @classmethod
    def make(cls, root, suite=DEBIAN_12):
        check_available()
        run("debootstrap", "--variant=minbase", suite, root, mirror())
        return cls(root)

    def copy(self, root):
        run("cp", "--archive", "--reflink=auto", self.root, root)
        system = BareDebian(root)
        system.mounts |= self.mounts
        return system

    def words(self, *options):
        """Returns the command prefix that runs a program in this system."""
        own = [] if HAS_SERVICE_MANAGER else ["--keep-unit"]
        mounts = [f"--bind-ro={folder}:{path}" for path, folder in self.mounts.items()]
        return ["systemd-nspawn", "--quiet", "--register=no", *own, "--resolv-conf=off",
                "--timezone=off", f"--directory={self.root}", *mounts, *options]

    def run(self, *words, environment=None, user="root", options=()):
        """Runs a command with the host's network, so that it can download packages."""
        variables = [f"--setenv={name}={value}" for name, value in (environment or {}).items()]
        try:
            return LEFT_BEHIND.sub("", run(*self.words("--pipe", f"--user={user}", *variables, *options),
                                           *words, env=ENVIRONMENT))
        finally:
            self.forget()

    def install(self, *packages):
        return self.run("apt-get", "install", "--yes", "--no-install-recommends", *packages,
                        environment={"DEBIAN_FRONTEND": "noninteractive"})

    def forget(self):
        """Cleans up after systemd-nspawn if there is no service manager to do so."""
        if HAS_SERVICE_MANAGER:
            return
        with contextlib.suppress(OSError):
            os.rmdir(f"/run/systemd/nspawn/propagate/{self.root.name}")
        for line in pathlib.Path("/proc/self/cgroup").read_text(encoding="utf-8").splitlines():
            _, kind, path = line.split(":", 2)
            if kind not in ("", "name=systemd"):
                continue
            for mounted in ("/sys/fs/cgroup", "/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd"):
                for group, _, _ in os.walk(f"{mounted}{path.rstrip('/')}/payload", topdown=False):
                    with contextlib.suppress(OSError):  # Belongs to another process.
                        os.rmdir(group)


class Container:
    """A context manager for a running container with only a loopback network. Boots the system if
    no command is given."""

    def __init__(self, system, *words, options=()):
        self.system = system
        self.log = pathlib.Path(f"{system.root}.log")
        if not words:
            options = [*options, "--boot", "--notify-ready=yes"]
        awaited = {"X_NSPAWN_LEADER_PID"} | (set() if words else {"READY"})
        notices = pathlib.Path(f"{system.root}.notices")
        notices.unlink(missing_ok=True)
        with (socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager,
              open(self.log, "wb") as log):
            manager.bind(str(notices))
            manager.settimeout(120)
            self.process = subprocess.Popen(
                system.words("--private-network", *options) + list(words), stdin=subprocess.DEVNULL,
                stdout=log, stderr=subprocess.STDOUT,
                env={**ENVIRONMENT, "NOTIFY_SOCKET": str(notices)})
            told = {}
            while not awaited <= set(told):
                lines = manager.recv(4096).decode().splitlines()
                told.update(line.split("=", 1) for line in lines)
        self.leader = told["X_NSPAWN_LEADER_PID"]

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        if self.process.poll() is None:
            try:
                self.stop()
            except subprocess.TimeoutExpired:
                # Kill the container's init. Killing systemd-nspawn would leave it running.
                os.kill(int(self.leader), signal.SIGKILL)
                self.process.wait()
        self.system.forget()

    def words(self, *words, user="root", environment=None):
        variables = [f"{name}={value}" for name, value in (environment or {}).items()]
        return ["nsenter", f"--target={self.leader}", "--mount", "--uts", "--ipc", "--net", "--pid",
                "env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8",
                *variables, "runuser", f"--user={user}", "--", *words]

    def run(self, *words, **where):
        """Runs a command in the container. It must succeed."""
        return run(*self.words(*words, **where), timeout=120)

    def succeeds(self, *words, **where):
        return subprocess.run(self.words(*words, **where), stdin=subprocess.DEVNULL,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                              timeout=120, check=False).returncode == 0

    def stop(self):
        """Stops the process gracefully and returns its exit code."""
        self.process.terminate()
        return self.process.wait(120)
