# SPDX-License-Identifier: Apache-2.0
"""`firn bench cluster` runs Firn and etcd alternately under the same load of gRPC calls.

usage: command.py PROGRAMS [OPTIONS], where PROGRAMS is the folder of firn and firn-bench-grpc."""
import argparse
import os
import pathlib
import shutil
import sys
import tempfile

from options import parse_options

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from paths import extend_import_path  # noqa: E402

PROGRAMS = pathlib.Path(sys.argv[1])
extend_import_path(PROGRAMS.parent)
from bench.figures.interrupts import interrupt_on_signals  # noqa: E402
from bench.figures.parts import version_of  # noqa: E402
from clusters import EtcdCluster, FirnCluster, RaftCluster  # noqa: E402
from comparisons import Setup  # noqa: E402
from report import Report, log  # noqa: E402
from workloads import LoadFailed, Workloads  # noqa: E402


def make_cluster(system: str, options: argparse.Namespace, folder: pathlib.Path) -> RaftCluster:
    if system != "etcd":
        programs = PROGRAMS if system == "firn" else pathlib.Path(options.previous).absolute()
        firn = FirnCluster(programs / "firn", Setup(options.nodes), folder=folder)
        firn.flags = [f"--tick={options.tick_ms}ms", f"--memory={options.memory}",
                      *options.server_arguments]
        firn.has_etcd_api = options.api == "etcd"
        return firn
    if not os.access(options.etcd, os.X_OK):
        raise LoadFailed(f"cannot run {options.etcd}; apt-get install etcd-server, or pass --peer none")
    etcd = EtcdCluster(pathlib.Path(options.etcd).absolute(), Setup(options.nodes), folder=folder)
    # The quota fits the load's revisions.
    etcd.flags = [f"--heartbeat-interval={options.tick_ms}",
                  f"--election-timeout={options.tick_ms * 10}", "--quota-backend-bytes=8589934592"]
    return etcd


def run_system(system: str, repeat: int, options: argparse.Namespace, report: Report) -> None:
    log(f"{system} {repeat}: starting {options.nodes} nodes")
    own = argparse.Namespace(**vars(options) | {
        "api": "etcd" if system == "etcd" else options.api, "programs": str(PROGRAMS),
        "seed": options.seed + repeat * 1_000_003})
    folder = pathlib.Path(options.directory, f"{system}{repeat}")
    with make_cluster(system, options, folder) as cluster:
        cluster.start()
        report.versions[system] = version_of(cluster.program)
        for run in Workloads(own, cluster, f"{system} {repeat}").run():
            report.add(system, repeat, *run)
    if not options.keep:
        shutil.rmtree(folder)


def measure(options: argparse.Namespace) -> None:
    """Reports the partial results if it fails."""
    report = Report(pathlib.Path(options.directory))
    if report.file_system == "tmpfs":
        log("warning: syncs cost nothing on tmpfs; use --data to choose a disk")
    log(f"{report.machine}, data on {report.file_system} in {options.directory}")
    systems = ["firn"] * options.measures_firn + ["etcd"] * (options.baseline == "etcd")
    if options.previous:
        if not os.access(program := pathlib.Path(options.previous, "firn"), os.X_OK):
            raise LoadFailed(f"cannot run {program}; give --previous the folder of another build's firn")
        systems.append("previous")
    try:
        for repeat in range(1, options.repeats + 1):
            for system in systems:
                run_system(system, repeat, options, report)
    finally:
        print(report.table(), end="")
        if options.json:
            pathlib.Path(options.json).write_text(report.as_json(options), "utf-8")


def main() -> None:
    options = parse_options(sys.argv[2:])
    interrupt_on_signals()
    try:
        os.makedirs(options.directory, exist_ok=True)
        options.directory = tempfile.mkdtemp(prefix="firn-bench-", dir=options.directory)
        try:
            measure(options)
        finally:
            if not options.keep:
                shutil.rmtree(options.directory, ignore_errors=True)
    except (Exception, KeyboardInterrupt) as error:  # The harness reports timeouts as assertions.
        sys.exit(f"firn bench cluster: {str(error) or 'interrupted'}")


if __name__ == "__main__":
    main()
