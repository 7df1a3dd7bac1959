# SPDX-License-Identifier: Apache-2.0
"""What all steps of a release share: its folders, and running a program."""
import functools
import hashlib
import os
import pathlib
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

SOURCE = pathlib.Path(__file__).resolve().parents[2]
WORK = SOURCE / "build/dist"  # Kept between runs, so that the next release builds only what changed.
LOG = WORK / "log"
JOBS = str(len(os.sched_getaffinity(0)))

Word = str | pathlib.Path


class Failure(Exception):
    """The release cannot be made. The message says why."""


def say(text: str) -> None:
    print(f"== {text}", flush=True)


def output(*words: Word, folder: pathlib.Path = SOURCE,
           environment: Mapping[str, str] | None = None) -> str:
    """Runs a program that must succeed, and returns its standard output. LOG gets all it prints."""
    command = shlex.join(map(str, words))
    done = subprocess.run(words, cwd=folder, env={**os.environ, **(environment or {})}, check=False,
                          stdin=subprocess.DEVNULL, capture_output=True, errors="replace")
    printed = done.stdout + done.stderr
    LOG.parent.mkdir(parents=True, exist_ok=True)
    with LOG.open("a", encoding="utf-8") as log:
        log.write(f"$ {command}\n{printed}")
    if done.returncode != 0:
        end = "\n".join(printed.splitlines()[-40:])
        raise Failure(f"{end}\n{command}\nfailed in {folder}; {LOG} has all that it printed")
    return done.stdout


run = output  # For callers that do not need the text.


def emptied(folder: pathlib.Path) -> pathlib.Path:
    if folder.exists():
        shutil.rmtree(folder)
    folder.mkdir(parents=True)
    return folder


@contextmanager
def once(stamp: pathlib.Path, inputs: object) -> Iterator[bool]:
    """Yields whether a step has to run, because it has not yet succeeded with these inputs."""
    if stamp.exists() and stamp.read_text(encoding="utf-8") == repr(inputs):
        yield False
        return
    stamp.unlink(missing_ok=True)
    yield True
    stamp.parent.mkdir(parents=True, exist_ok=True)
    stamp.write_text(repr(inputs), encoding="utf-8")


def sha256(file: pathlib.Path) -> str:
    return hashlib.sha256(file.read_bytes()).hexdigest()


def version() -> str:
    text = (SOURCE / "CMakeLists.txt").read_text(encoding="utf-8")
    return str(re.findall(r"project\(firn VERSION ([0-9.]+)", text)[0])


@functools.cache
def commit_time() -> str:
    """The time of all files in a release, so that the same source gives the same archives."""
    return output("git", "log", "-1", "--format=%ct").strip()


def archive(folder: pathlib.Path, release: pathlib.Path, name: str) -> pathlib.Path:
    """Writes NAME.tar.gz, which unpacks into the folder NAME."""
    run("tar", "--create", "--gzip", "--file", release / f"{name}.tar.gz", "--directory", folder,
        "--sort=name", "--owner=0", "--group=0", "--numeric-owner", f"--mtime=@{commit_time()}",
        "--mode=u+rw,go=rX", f"--transform=s,^[.],{name},S", ".")
    return release / f"{name}.tar.gz"
