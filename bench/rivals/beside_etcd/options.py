# SPDX-License-Identifier: Apache-2.0
"""The flags of `firn bench cluster`. They are released, so their names, ranges and spellings stay."""
import argparse
import re
from collections.abc import Callable, Iterator
from typing import Any

EXAMPLES = """Examples:
  firn bench cluster                                   gets and puts on five nodes, versus etcd
  firn bench cluster --peer none --workload put --in-flight 64 --seconds 10
  firn bench cluster --workload put --rate 5000 --in-flight 1000
  firn bench cluster --workload failover,restart --rounds 5
  firn bench cluster --api etcd --workload update,list,watch

Starts one cluster at a time on loopback. Needs etcd (apt-get install etcd-server) unless you pass
--peer none. Puts are synced on a quorum, and gets are linearizable. Ratios are Firn / etcd."""

Parse = Callable[[str], Any]


def checked(parse: Parse, holds: Callable[[Any], bool], expected: str) -> Parse:
    def value(text: str) -> Any:
        if not holds(parsed := parse(text)):
            raise argparse.ArgumentTypeError(f"{text} is not {expected}")
        return parsed
    return value


def integer(text: str) -> int:
    """Like strtoll, which the released flags used: 0x10 is hexadecimal, and 010 is octal."""
    return int(text, 8 if re.fullmatch(r"\s*[+-]?0\d+", text) else 0)


def real(text: str) -> float:
    return float.fromhex(text) if "0x" in text.lower() else float(text)


def between(least: float, most: float) -> Parse:
    return checked(integer if isinstance(least, int) else real, lambda value: least <= value <= most,
                   f"in [{least}, {most}]")


def one_of(*names: str) -> Parse:
    return checked(str, names.__contains__, f"one of {', '.join(names)}")


def boolean(text: str) -> bool:
    if (word := text.lower()) in ("true", "on", "yes", "enable", "t", "y", "+"):
        return True
    return word not in ("false", "off", "no", "disable", "f", "n", "-") and int(word) > 0


# Each has the flag, its field, its default, its parser and its help. A list takes commas.
FLAGS: list[tuple[str, str, Any, Parse, str]] = [
    ("workload", "workloads", ["get", "put"],
     one_of("put", "get", "batch", "mixed", "update", "list", "watch", "failover", "restart"),
     "put, get, batch, mixed (half puts, half gets), update (conditional put), list (pages of 500 "
     "keys), watch, failover or restart"),
    ("in-flight", "in_flight", [1, 64, 256, 1000], between(1, 100_000),
     "Concurrent requests, one row each"),
    ("watchers", "watchers", [1, 100, 10_000], between(1, 10**6), "Watchers of one key, one row each"),
    ("connections", "connections", 8, between(1, 1000), "Client connections"),
    ("threads", "threads", 1, between(1, 64), "Client threads; one is usually enough"),
    ("target", "target", "leader", one_of("leader", "follower", "any"),
     "Where requests go: leader, follower or any"),
    ("rate", "rate", 0.0, between(0.0, 1e7), "Requests per second (open loop); 0: closed loop"),
    ("keys", "keys", 100_000, between(1, 10**9), "Number of keys; all are written first"),
    ("distribution", "distribution", "uniform", one_of("uniform", "zipfian"),
     "Key distribution: uniform or zipfian"),
    ("key-bytes", "key_bytes", 16, between(1, 32_768), "Key size"),
    ("value-bytes", "value_bytes", 100, between(0, 1 << 20), "Value size"),
    ("batch", "batch", 100, between(1, 10_000), "Puts per batch; etcd allows 128"),
    ("seconds", "seconds", 5.0, between(0.01, 86_400), "Duration of each row"),
    ("warm-up", "warm_up_seconds", 1.0, between(0.0, 3600), "Unmeasured seconds per row"),
    ("operations", "operations", 0, between(0, 2**64 - 1), "End a row early after this many operations"),
    ("repeats", "repeats", 1, between(1, 1000), "Clusters per system, interleaved"),
    ("rounds", "rounds", 5, between(1, 10_000), "Kills per repeat of failover and restart"),
    ("seed", "seed", 1, between(0, 2**64 - 1), "Random seed"),
    ("json", "json", "", str, "Write every metric of every run to this file"),
    ("nodes", "nodes", 5, between(1, 9), "Cluster size"),
    ("peer", "baseline", "etcd", one_of("etcd", "none"), "The system to compare with: etcd or none"),
    ("api", "api", "firn", one_of("firn", "etcd"), "The API used to access Firn: firn or etcd"),
    ("firn", "measures_firn", True, boolean, "Whether to measure Firn"),
    ("tick", "tick_ms", 100, between(10, 1000), "Heartbeat in ms, 1/10 of the election timeout"),
    ("memory", "memory", "64MiB", str, "Memory budget of each Firn node"),
    ("etcd", "etcd", "/usr/bin/etcd", str, "Path of the etcd binary"),
    ("data", "directory", "/var/tmp", str, "Parent directory for data and logs"),
    ("previous", "previous", "", str, "Adds the system previous: the firn of this folder"),
]


def split_by_commas(parse: Parse) -> Parse:
    def values(text: str) -> list[Any]:
        return [parse(part) for part in text.split(",") if part]
    return values


def with_attached_values(arguments: list[str]) -> Iterator[str]:
    """argparse would take the value in `--server-argument --workers=2` for a flag."""
    words = iter(arguments)
    for word in words:
        value = next(words, None) if word == "--server-argument" else None
        yield word if value is None else f"{word}={value}"


def mistakes(options: argparse.Namespace) -> list[str]:
    runs, has_baseline = set(options.workloads), options.baseline != "none"
    return [message for is_wrong, message in (
        (options.batch > options.keys, "--batch must not exceed --keys"),
        (options.batch > 128 and has_baseline, "etcd limits --batch to 128; try --peer none"),
        (len(str(options.keys - 1)) > options.key_bytes, "--key-bytes is too small for --keys"),
        (not options.measures_firn and not has_baseline, "--peer none --firn false measures nothing"),
        (options.api != "etcd" and runs & {"update", "list", "watch"},
         "the update, list and watch workloads require --api etcd"),
        (options.target == "follower" and options.nodes < 2,
         "--target follower requires at least 2 --nodes"),
        ("failover" in runs and options.nodes < 3, "--workload failover requires at least 3 --nodes"),
    ) if is_wrong]


def parse_options(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "firn bench cluster", "%(prog)s [OPTIONS]", "Compares Firn and etcd under the same load.",
        EXAMPLES, formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False)
    for flag, field, default, parse, text in FLAGS:
        shown = ",".join(map(str, default)) if isinstance(default, list) else default
        kind: dict[str, Any] = {"type": parse, "default": default}
        if isinstance(default, list):
            kind = {"type": split_by_commas(parse), "nargs": "+", "action": "extend"}
        parser.add_argument(f"--{flag}", dest=field, metavar="VALUE",
                            help=f"{text} [{shown}]" if shown else text, **kind)
    parser.add_argument("--server-argument", dest="server_arguments", action="append", default=[],
                        metavar="VALUE", help="Extra firn serve argument; repeatable")
    parser.add_argument("--keep", nargs="?", const=True, default=False, metavar="VALUE",
                        type=lambda text: boolean(text or "true"), help="Keep data and logs afterwards")
    options = parser.parse_args(list(with_attached_values(arguments)))
    for _, field, default, *_ in FLAGS:
        if isinstance(default, list):
            setattr(options, field, sum(getattr(options, field) or [], []) or default)
    options.directory = options.directory or parser.get_default("directory")
    for message in mistakes(options):
        parser.error(message)
    return options
