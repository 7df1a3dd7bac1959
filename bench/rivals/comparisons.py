# SPDX-License-Identifier: Apache-2.0
"""The rows of the benchmark. A new workload needs a client program for each system: see runs.py."""
import dataclasses
import pathlib
import sys

HERE = pathlib.Path(__file__).parent
CONCURRENCY = 64


@dataclasses.dataclass(frozen=True)
class Setup:
    """Rows with equal setups share their clusters."""
    nodes: int = 3
    has_tls: bool = False
    has_lease: bool = False
    only_for: str = ""  # Names a row whose client needs an empty store.


@dataclasses.dataclass(frozen=True)
class Client:
    """Rows that share a cluster also share equal clients, and so their keys."""
    command: tuple[str, ...]  # A bare name is a program of the build.
    keys: int = 200_000
    clients: int = CONCURRENCY
    last_arguments: tuple[str, ...] = ()


@dataclasses.dataclass(frozen=True)
class Row:
    workload: dict[str, Client]  # By system.
    request: str = ""
    setup: Setup = Setup()
    seconds: float = 0.5
    reference: str = ""  # A request that precedes each run, to compare their median latencies.
    counts_system_calls: bool = False

    @property
    def writes(self) -> bool:
        return self.request.startswith("put")


def request(operation: str, connections: int = 1, depth: int = 1, batch: int = 1) -> str:
    return f"{operation} {connections} {depth} {batch}"


WIRE = Client(("firn-bench-wire",))
THREADS = Client(("firn-bench-threads",))
PROMISES = Client(("node", str(HERE / "promises.js")), keys=10_000)
PYTHON = Client((sys.executable, "-B", str(HERE / "python_calls.py")), keys=10_000, clients=1)
PRODUCTS = ("firn", "valkey", "postgres")
ALL_ON_WIRE = dict.fromkeys((*PRODUCTS, "floor"), WIRE)


def basic_rows(operation: str, setup: Setup = Setup(), suffix: str = "") -> dict[str, Row]:
    workload = dict.fromkeys(PRODUCTS, WIRE) if setup.has_tls else ALL_ON_WIRE
    return {operation + suffix: Row(workload, request(operation), setup, counts_system_calls=True),
            f"{operation}-connections{suffix}": Row(workload, request(operation, CONCURRENCY), setup)}


def setup_rows(setup: Setup, suffix: str) -> dict[str, Row]:
    return basic_rows("get", setup, suffix) | basic_rows("put", setup, suffix)


def from_one_client(operation: str, firn_client: Client) -> Row:
    return Row(ALL_ON_WIRE | {"firn": firn_client}, request(operation, depth=CONCURRENCY))


def operation_rows(operation: str) -> dict[str, Row]:
    return {**basic_rows(operation),
            f"{operation}-pipelined": from_one_client(operation, WIRE),
            f"{operation}-threads": from_one_client(operation, THREADS),
            f"{operation}-batches": Row(ALL_ON_WIRE, request(operation, 8, batch=100))}


def python_gets(name: str, *flags: str) -> dict[str, Row]:
    workload = {"firn": PYTHON, "valkey": dataclasses.replace(PYTHON, last_arguments=flags)}
    return {name: Row(workload, request("get"), Setup(nodes=1, only_for=name), seconds=3)}


def transfers(name: str, accounts: int, *rivals: str) -> dict[str, Row]:
    suffixes = {"firn": "", **{rival: f"-{rival}" for rival in rivals}}
    workload = {system: Client((f"firn-bench-transfers{suffix}",), accounts, clients=32)
                for system, suffix in suffixes.items()}
    return {name: Row(workload, setup=Setup(only_for=name), seconds=3)}


GROUPS = {
    "three-nodes": {
        **operation_rows("get"),
        "get-after-burst": Row(ALL_ON_WIRE, request("burst", depth=16), reference=request("get")),
        "scan": Row({"firn": WIRE, "postgres": WIRE}, request("scan")),
        **operation_rows("put"),
        "python-puts": Row(dict.fromkeys(PRODUCTS, PYTHON), request("put")),
        "get-lease": basic_rows("get", Setup(has_lease=True))["get"]},
    "one-node": setup_rows(Setup(nodes=1), "-1-node"),
    "five-nodes": setup_rows(Setup(nodes=5), "-5-nodes"),
    "tls": setup_rows(Setup(has_tls=True), "-tls"),
    "nodejs": {f"{operation}-promises": from_one_client(operation, PROMISES)
               for operation in ("get", "put")},
    "libraries": {**python_gets("python-gets"), **python_gets("python-gets-tuned", "--tuned"),
                  **transfers("transfers", 10_000, "postgres", "etcd"),
                  **transfers("hot-transfers", 10, "postgres")},
}
ROWS = {name: row for group in GROUPS.values() for name, row in group.items()}
LOADS = ("compacting", "sustained", "joining")  # Only Firn runs these: see loads.py.
