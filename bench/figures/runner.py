# SPDX-License-Identifier: Apache-2.0
"""Runs the benchmark programs, and builds those that are missing."""
import contextlib
import dataclasses
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
from typing import Any

from . import previous
from .results import FiguresError

ROOT = pathlib.Path(__file__).resolve().parents[2]
TOOLS = ROOT / "build/figures"
ROCKSDB = ROOT / "build/rocksdb"  # ./dev installs it.
NODEJS = ROOT / "clients/node"
TARGETS = ("firn_cli", "firn_bench", "firn_bench_archive", "firn_bench_cluster_program",
           "firn_bench_load", "firn_bench_records", "firn_bench_rivals", "firn_node_module")
TIMEOUT_SECONDS = 3600
LOG_LINES_SHOWN = 15


def script(name: str) -> list[object]:
    return [sys.executable, "-B", ROOT / "bench" / name]


def installed(program: str) -> pathlib.Path:
    if not (path := shutil.which(program)):
        raise FiguresError(f"{program} is not on PATH: use ./dev figures, which installs it")
    return pathlib.Path(path)


@dataclasses.dataclass
class Runner:
    programs: pathlib.Path  # Firn and its benchmarks.
    folder: pathlib.Path  # For the log, the record sets and the data.
    # The folders of the previous release. Until they are built, `programs` stand in.
    previous_engine: pathlib.Path | None = None
    previous_server: pathlib.Path | None = None

    @property
    def data(self) -> pathlib.Path:
        return self.folder / "data"

    @property
    def nodejs_package(self) -> pathlib.Path:
        """A build with tests has its own copy. Any other puts its module into the source's package."""
        copy = self.programs.parent / "clients/node/package"
        return copy if copy.exists() else NODEJS

    def clear_data(self) -> None:
        shutil.rmtree(self.data, ignore_errors=True)
        self.data.mkdir(parents=True)

    def run(self, *words: object) -> None:
        """Logs the output. Leaves no process behind, even if it is interrupted."""
        command, path = list(map(str, words)), self.folder / "log"
        with path.open("a") as log:
            print("$", *command, file=log, flush=True)
            with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                  cwd=ROOT, env={**os.environ, "TMPDIR": str(self.data)},
                                  start_new_session=True) as process:
                try:
                    failure = "failed" if process.wait(TIMEOUT_SECONDS) else ""
                except subprocess.TimeoutExpired:
                    failure = "timed out"
                finally:
                    with contextlib.suppress(ProcessLookupError):
                        os.killpg(process.pid, signal.SIGKILL)
        if failure:
            last = path.read_text(errors="replace").splitlines()[-LOG_LINES_SHOWN:]
            raise FiguresError("\n".join([f"{' '.join(command)} {failure}. {path} ends:", *last]))

    def report(self, *words: object, last: tuple[object, ...] = ()) -> Any:
        """Runs a benchmark, and returns what its --json wrote. `last` follows all flags."""
        path = self.data / "report.json"
        path.unlink(missing_ok=True)
        self.run(*words, "--json", path, *last)
        return json.loads(path.read_text())

    def build_firn(self, preset: str) -> None:
        # A prefix path would give the server conda-forge's libraries too. This way only the
        # programs that link RocksDB load its codecs, which Firn's engine then shares with it.
        folder = self.programs.parent
        self.run("cmake", "--preset", preset, "-B", folder, f"-DROCKSDB_HEADERS={ROCKSDB}/include",
                 f"-DROCKSDB_LIBRARY={ROCKSDB}/lib/librocksdb.so", "-DFIRN_NODE=ON")
        self.run("cmake", "--build", folder, "-j", len(os.sched_getaffinity(0)),
                 "--target", *TARGETS)

    def build_previous_engine(self) -> None:
        self.run(*script("figures/previous.py"), self.programs.parent)
        self.previous_engine = previous.programs_of(self.programs.parent)

    def build_previous_server(self) -> None:
        self.run(*script("figures/previous.py"), self.programs.parent, "--server")
        self.previous_server = previous.programs_of(self.programs.parent, has_server=True)

    def previous_flags(self) -> list[object]:
        return ["--previous", self.previous_engine or self.programs]

    @property
    def previous_firn(self) -> pathlib.Path:
        return (self.previous_server or self.programs) / "firn"

    def link_previous_firn(self) -> pathlib.Path:
        """Some benchmarks name a system after its program."""
        (link := self.folder / "previous").unlink(missing_ok=True)
        link.symlink_to(self.previous_firn)
        return link

    def build_etcd(self) -> pathlib.Path:
        folder = TOOLS / "requests"
        self.run(*script("requests/measure.py"), self.programs / "firn", "--folder", folder,
                 "--loads")
        return folder / "etcd"

    def install_rivals(self) -> pathlib.Path:
        """A trial gets its own copy, so that PostgreSQL's user need not read the repository."""
        folder = ((ROOT / "build" if self.folder == TOOLS else self.folder) / "rivals").resolve()
        self.run(ROOT / "bench/rivals/install.sh", folder)
        return folder

    def build_pods(self) -> pathlib.Path:
        self.run("go", "build", "-C", "bench/pods", "-buildvcs=false", "-o", TOOLS / "pods")
        return TOOLS / "pods"
