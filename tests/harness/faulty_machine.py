# SPDX-License-Identifier: Apache-2.0
"""Gives a running server wrong clocks or a slow disk, through a preloaded library."""
import mmap
import os
import pathlib
import struct
import subprocess

SOURCE = """
    #include <fcntl.h>
    #include <stdio.h>
    #include <stdlib.h>
    #include <string.h>
    #include <sys/mman.h>
    #include <sys/syscall.h>
    #include <time.h>
    #include <unistd.h>
    static struct { volatile long long uptime_s, wall_s, sync_ms; char path[128]; } none, *faults = &none;
    __attribute__((constructor)) static void start(void) {
      int file = open(getenv("MACHINE_FAULTS"), O_RDONLY);
      faults = mmap(0, sizeof none, PROT_READ, MAP_SHARED, file, 0);
      close(file);
    }
    int clock_gettime(clockid_t clock, struct timespec *now) {
      int result = syscall(SYS_clock_gettime, clock, now);
      if (clock == CLOCK_BOOTTIME) now->tv_sec += faults->uptime_s;
      if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) now->tv_sec += faults->wall_s;
      return result;
    }
    static void delay(int file) {
      char link[64], path[4096] = "";
      snprintf(link, sizeof link, "/proc/self/fd/%d", file);
      if (faults->sync_ms > 0 && readlink(link, path, 4095) > 0 && strstr(path, faults->path))
        for (long long waited = 0; waited < faults->sync_ms; waited += 5) usleep(5000);
    }
    int fdatasync(int file) { delay(file); return syscall(SYS_fdatasync, file); }
    int fsync(int file) { delay(file); return syscall(SYS_fsync, file); }"""
LAYOUT = struct.Struct("qqq128s")
FOREVER_MS = 1 << 40


def build_library(directory: pathlib.Path) -> pathlib.Path:
    library = directory / "faulty_machine.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", library], input=SOURCE, text=True,
                   check=True, env={**os.environ, "LD_PRELOAD": ""})  # A test may preload a sanitizer.
    return library


class FaultyMachine:
    """A server runs on it if it starts with `wrapper` or `environment`."""

    def __init__(self, library: pathlib.Path, file: pathlib.Path) -> None:
        file.write_bytes(bytes(LAYOUT.size))
        with file.open("r+b") as opened:
            self._shared = mmap.mmap(opened.fileno(), 0)
        self._numbers = memoryview(self._shared)[:24].cast("q")
        self.environment = {"LD_PRELOAD": str(library), "MACHINE_FAULTS": str(file),
                            "ASAN_OPTIONS": "verify_asan_link_order=0"}
        self.wrapper = ["env", *(f"{name}={value}" for name, value in self.environment.items())]

    def skip(self, seconds: int) -> None:
        """Lets time pass in an instant, as it does for a suspended machine."""
        self._numbers[0] += seconds
        self.shift_clock(seconds)

    def shift_clock(self, seconds: int) -> None:
        self._numbers[1] += seconds

    def delay_syncs(self, path: str, milliseconds: int = FOREVER_MS) -> None:
        """Affects the files whose path contains `path`. A delay of 0 releases waiting syncs."""
        self._shared[24:] = path.encode().ljust(LAYOUT.size - 24, b"\0")
        self._numbers[2] = milliseconds
