# SPDX-License-Identifier: Apache-2.0
"""What a request costs on one node: starts each server in turn under each load, and prints medians.

Needs h2load (nghttp2-client) and Go 1.27, which builds etcd and load.go in --folder."""
import argparse
import contextlib
import json
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "tests/harness"))
from ports import free_address

ETCD_VERSION = "v3.7.4"
GET = b"\x0a\x03key"  # Both APIs number the key 1 and the value 2.
PUT = GET + b"\x12\x64" + b"v" * 100
H2LOAD = {"h2load-get": ("etcdserverpb.KV/Range", GET), "h2load-put": ("etcdserverpb.KV/Put", PUT),
          "firn.v1-get": ("firn.v1.KVService/Get", GET),
          "firn.v1-put": ("firn.v1.KVService/Put", PUT)}
LOADS = ["clientv3-get", "clientv3-put", "clientv3-watch", *H2LOAD]
FIGURES = ("requests_per_second", "p99_ms", "server_cpu_us")


def build(folder: pathlib.Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    shutil.copy(pathlib.Path(__file__).with_name("load.go"), folder)
    server = "go.etcd.io/etcd/server/v3"
    (folder / "go.mod").write_text(f"module load\ngo 1.27.0\nrequire {server} {ETCD_VERSION}\n")
    for name, package in (("etcd", server), ("load", ".")):
        subprocess.run(["go", "build", "-mod=mod", "-buildvcs=false", "-o", name, package],
                       cwd=folder, check=True)


@contextlib.contextmanager
def serve(program: pathlib.Path, folder: pathlib.Path) -> Iterator[tuple[int, str, str]]:
    """Yields the process id and the addresses of etcd's API and of firn.v1."""
    etcd, own = free_address(), free_address()
    with tempfile.TemporaryDirectory(dir=folder) as data:
        words = ["serve", "--data", data, "--etcd-listen", etcd, "--listen", own,
                 "--peer-listen", "127.0.0.1:0", "--http-listen", ""]
        if program.name == "etcd":
            words = ["--data-dir", data, f"--listen-client-urls=http://{etcd}",
                     f"--advertise-client-urls=http://{etcd}", f"--listen-peer-urls=http://{own}"]
        with subprocess.Popen([program, *words], stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL) as process:
            try:
                time.sleep(0.3)  # Avoids client backoff. The client waits, then writes the key.
                subprocess.run([folder / "load", etcd, "get", "0"], check=True, timeout=60)
                yield process.pid, etcd, own
            finally:
                process.kill()


def cpu_microseconds(pid: int) -> float:
    ticks = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[11:13]
    return sum(map(int, ticks)) * 1e6 / os.sysconf("SC_CLK_TCK")


def h2load(load: str, address: str, *limit: str) -> list[int]:
    path, message = H2LOAD[load]
    with tempfile.NamedTemporaryFile(buffering=0) as body, tempfile.NamedTemporaryFile() as log:
        body.write(len(message).to_bytes(5, "big") + message)
        report = subprocess.check_output(
            ["h2load", "-m64", *limit, "-d", body.name, "--log-file", log.name, "-H",
             "content-type: application/grpc", "-H", "te: trailers", f"http://{address}/{path}"])
        latencies = [int(line.split()[2]) for line in log]
    # h2load ignores gRPC's status, but a failed call has no body.
    received = int(re.findall(rb"\((\d+)\) data", report)[0])
    assert received >= len(latencies) * (100 if message == GET else 5), report
    return latencies


def measure(program: pathlib.Path, load: str, options: argparse.Namespace) -> list[float]:
    """Returns the FIGURES."""
    with serve(program, options.folder) as (pid, address, own):
        if load.startswith("firn"):
            address = own
            h2load("firn.v1-put", address, "-n1")
        before = cpu_microseconds(pid)
        if load in H2LOAD:
            latencies = h2load(load, address, f"-D{options.seconds}")
        else:
            words = [options.folder / "load", address, load.split("-")[1], str(options.seconds)]
            latencies = list(map(int, subprocess.check_output(words).split()))
        count = len(latencies)
        return [count / options.seconds, sorted(latencies)[count * 99 // 100] / 1000,
                (cpu_microseconds(pid) - before) / count]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", nargs="+", type=pathlib.Path, help="builds of firn")
    parser.add_argument("--folder", type=pathlib.Path, default=pathlib.Path("build/requests"))
    parser.add_argument("--loads", nargs="*", choices=LOADS, default=LOADS)
    parser.add_argument("--seconds", type=int, default=2)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--json", type=pathlib.Path, help="also write every run to this file")
    options = parser.parse_args()
    build(options.folder)
    print("| load | server | requests/s (range) | p99, ms | server CPU, µs |\n" + "|---" * 5 + "|")
    report: list[dict[str, object]] = []
    for load in options.loads:
        programs = options.programs + ([] if load.startswith("firn") else [options.folder / "etcd"])
        rounds = [[measure(program, load, options) for program in programs]
                  for _ in range(options.rounds)]
        for program, runs in zip(programs, zip(*rounds)):
            report += ({"name": load, "system": program.name, "figures": dict(zip(FIGURES, run))}
                       for run in runs)
            rate, p99, cpu = map(statistics.median, zip(*runs))
            print(f"| {load} | {program.name} | {rate:,.0f} ({min(runs)[0]:,.0f} to "
                  f"{max(runs)[0]:,.0f}) | {p99:.1f} | {cpu:,.1f} |", flush=True)
    if options.json:
        options.json.write_text(json.dumps({"runs": report}))


if __name__ == "__main__":
    main()
