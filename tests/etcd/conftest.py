# SPDX-License-Identifier: Apache-2.0
import pathlib
import subprocess
from collections.abc import Iterator

import pytest

from hosts import Site

SLOW_SYNC = """
    #include <stdio.h>
    #include <string.h>
    #include <sys/syscall.h>
    #include <unistd.h>
    int fdatasync(int fd) {
      char link[64], path[4096] = "", suffix[64] = "";
      snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
      if (readlink(SWITCH, suffix, 63) > 0 && readlink(link, path, 4095) > 0 &&
          strstr(path, suffix))
        do usleep(1100000); while (access(SWITCH ".stuck", F_OK) == 0);
      return syscall(SYS_fdatasync, fd);
    }"""


@pytest.fixture(name="slow_files")
def _slow_files(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> pathlib.Path:
    """Once this path is a symlink to a suffix, syncing a file with that suffix takes 1.1 s. It does
    not end while the path with the extension .stuck exists."""
    switch, shim = tmp_path / "switch", tmp_path / "shim.so"
    subprocess.run(["cc", "-shared", "-fPIC", f'-DSWITCH="{switch}"', "-xc", "-", "-o", shim],
                   input=SLOW_SYNC, text=True, check=True)
    monkeypatch.setenv("LD_PRELOAD", str(shim))
    monkeypatch.setenv("ASAN_OPTIONS", "verify_asan_link_order=0", prepend=":")
    return switch


@pytest.fixture(name="site")
def _site() -> Iterator[Site]:
    with Site() as site:
        yield site
