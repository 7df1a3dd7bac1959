# SPDX-License-Identifier: Apache-2.0
"""Times `firn load` and RocksDB's puts in turn on the same unsorted rows, and prints medians."""
import argparse
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import tempfile
import time

MIB = 1 << 20
FIGURES = ("seconds", "cpu_seconds", "rss_peak_mib", "database_mib")


def measure(command: list[str], database: pathlib.Path) -> tuple[float, ...]:
    """Returns the FIGURES."""
    os.sync()
    start = time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        _, status, usage = os.wait4(process.pid, 0)
    seconds = time.monotonic() - start
    if status != 0:
        raise SystemExit(f"failed: {' '.join(command)}")
    size = sum(file.stat().st_size for file in database.iterdir())
    shutil.rmtree(database)
    return seconds, usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024, size / MIB


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=pathlib.Path, help="folder with firn and firn-bench-load")
    parser.add_argument("--memory", type=int, default=64, help="in MiB")
    parser.add_argument("--input", type=int, default=640, help="in MiB")
    parser.add_argument("--row-bytes", type=int, default=1000)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--folder", default="/var/tmp", help="on the disk to measure")
    parser.add_argument("--json", type=pathlib.Path, help="also write every run to this file")
    flags = parser.parse_args()
    jobs, memory = str(flags.programs / "firn-bench-load"), str(flags.memory * MIB)
    with tempfile.TemporaryDirectory(dir=flags.folder) as folder:
        rows, database = f"{folder}/rows.jsonl", pathlib.Path(folder, "database")
        with open(rows, "wb") as file:
            subprocess.run([jobs, "generate", str(flags.input * MIB), str(flags.row_bytes)],
                           stdout=file, check=True)
        commands = {
            "`firn load`": [str(flags.programs / "firn"), "load", rows, "--key", "id",
                            "--data", str(database), "--memory", memory],
            "RocksDB, puts": [jobs, "put", rows, str(database), memory, "1"],
            "RocksDB, batches of 1,000": [jobs, "put", rows, str(database), memory, "1000"]}
        runs = [[measure(command, database) for command in commands.values()]
                for _ in range(flags.runs)]
    print("| | seconds | CPU seconds | peak RSS (MiB) | database (MiB) |\n|---|--:|--:|--:|--:|")
    for name, results in zip(commands, zip(*runs)):
        medians = (statistics.median(column) for column in zip(*results))
        print("| {} | {:.1f} | {:.1f} | {:.0f} | {:.0f} |".format(name, *medians))
    if flags.json:
        flags.json.write_text(json.dumps({
            "versions": {"rocksdb": subprocess.check_output([jobs, "version"], text=True).strip()},
            "runs": [{"name": "load", "system": name, "figures": dict(zip(FIGURES, result))}
                     for results in runs for name, result in zip(commands, results)]}))


if __name__ == "__main__":
    main()
