# SPDX-License-Identifier: Apache-2.0
"""A small git repository and a private cache, for the tests of the slow linters."""
import os
import subprocess

import pytest

import last_release


class Repository:
    def __init__(self, root):
        self.root = root

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text + "\n")

    def git(self, *arguments):
        return subprocess.run(["git", "-c", "user.name=Ann", "-c", "user.email=ann@firn.example", *arguments],
                              cwd=self.root, check=True, text=True, stdout=subprocess.PIPE).stdout.strip()

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "--allow-empty", "--message=Change")
        return self.git("rev-parse", "--short=8", "HEAD")

    def release(self):
        self.write(last_release.LAST_RELEASE, f"1.0.0 {self.commit()}")
        self.commit()

    def clone(self, *options):
        self.commit()
        self.git("clone", *options, self.root.as_uri(), "../clone")
        return Repository(self.root.with_name("clone"))


@pytest.fixture(name="repository")
def _repository(tmp_path, monkeypatch):
    """Its only release has no sources."""
    for name in [name for name in os.environ if name.startswith("GIT_")]:  # Git sets some for its hooks.
        monkeypatch.delenv(name)
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", os.devnull)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    repository = Repository(tmp_path.resolve() / "project")
    repository.write(last_release.LAST_RELEASE, "")
    repository.git("init")
    repository.release()
    return repository
