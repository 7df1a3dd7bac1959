# SPDX-License-Identifier: Apache-2.0
"""The rows of the benchmark. A new workload needs a client program for each system: see runs.py."""
import dataclasses
import pathlib
import sys

HERE = pathlib.Path(__file__).parent
CONCURRENCY = 64
FOLLOWER_ZONE, EMPTY_ZONE = 1, 3  # Of zones.py. The node in zone 0 leads.
ROUND_TRIP_SECONDS = 0.05  # Between zones. It is so long that processing adds little to a count.


@dataclasses.dataclass(frozen=True)
class Setup:
    """Rows with equal setups share their clusters."""
    nodes: int = 3
    has_tls: bool = False
    has_lease: bool = False
    has_zones: bool = False
    round_trip_seconds: float = ROUND_TRIP_SECONDS  # Between zones.
    label: str = ""  # Separates rows whose clients would disturb each other's keys.
    is_prepared: bool = True  # Whether to compact after the fill, and to warm the caches.

    @property
    def counts_round_trips(self) -> bool:
        return self.has_zones and self.round_trip_seconds == ROUND_TRIP_SECONDS


@dataclasses.dataclass(frozen=True)
class Client:
    """Rows that share a cluster also share equal clients, and so their keys."""
    command: tuple[str, ...]  # A bare name is a program of the build.
    keys: int = 200_000
    clients: int = CONCURRENCY
    last_arguments: tuple[str, ...] = ()
    zone: int = EMPTY_ZONE
    takes_wire_address: bool = False
    url_suffix: str = ""
    keys_min: int = 1  # With fewer keys, the program cannot run.


@dataclasses.dataclass(frozen=True)
class Row:
    workload: dict[str, Client]  # By system.
    request: str = ""
    setup: Setup = Setup()
    seconds: float = 0.5  # Of a run, which is the sum of its slices.
    slices: int = 10
    reference: str = ""  # A request that precedes each slice, to compare their median latencies.
    counts_system_calls: bool = False
    has_writer: bool = False  # Beside the reads.

    @property
    def writes(self) -> bool:
        return self.has_writer or not self.request.startswith(("get", "burst", "scan", "open-get"))


def request(operation: str, connections: int = 1, depth: int = 1, batch: int = 1) -> str:
    return f"{operation} {connections} {depth} {batch}"


def python_script(name: str) -> tuple[str, ...]:
    return sys.executable, "-B", str(HERE / name)


ASYNC = Client(("firn-bench-async",), takes_wire_address=True, keys_min=800)  # It fills 8 batches at once.
THREADS = Client(("firn-bench-threads",), takes_wire_address=True, keys_min=CONCURRENCY)
ONE_THREAD = dataclasses.replace(THREADS, clients=1, keys_min=1)
TRANSFERS = Client(("firn-bench-transfers",), clients=32, keys_min=2)
PROMISES = Client(("node", str(HERE / "promises.js")), keys=10_000, keys_min=CONCURRENCY)
PYTHON = Client(python_script("python_calls.py"), keys=10_000, clients=1)
TASKS = Client(python_script("python_tasks.py"), keys=10_000)
STEPS = Client(python_script("python_steps.py"), keys=1000, clients=1, keys_min=5)
MIRRORS = Client(("firn-bench-mirror",), keys_min=20)
QUADSTORE = Client(("node", str(HERE / "quadstore.js")), keys=2000, clients=1, keys_min=4)
GOROUTINES = Client(("firn-bench-go",), keys_min=CONCURRENCY)
WITH_MIRROR = "?mirror=1s"
PRODUCTS = ("firn", "valkey", "postgres")
ALL_ASYNC = dict.fromkeys((*PRODUCTS, "floor"), ASYNC)


def basic_rows(operation: str, setup: Setup = Setup(), suffix: str = "") -> dict[str, Row]:
    workload = dict.fromkeys(PRODUCTS, ASYNC) if setup.has_tls else ALL_ASYNC
    return {operation + suffix: Row(workload | {"firn": ONE_THREAD}, request(operation), setup,
                                    counts_system_calls=True),
            f"{operation}-connections{suffix}": Row(workload, request(operation, CONCURRENCY), setup)}


def setup_rows(setup: Setup, suffix: str) -> dict[str, Row]:
    return basic_rows("get", setup, suffix) | basic_rows("put", setup, suffix)


def operation_rows(operation: str) -> dict[str, Row]:
    return {**basic_rows(operation),
            f"{operation}-pipelined": Row(ALL_ASYNC, request(operation, depth=CONCURRENCY)),
            f"{operation}-threads": Row(dict.fromkeys(ALL_ASYNC, THREADS), request(operation),
                                        Setup(label="threads"), seconds=1),
            f"{operation}-batches": Row(ALL_ASYNC, request(operation, 8, batch=100))}


def own_setup(label: str, nodes: int = 3) -> Setup:
    return Setup(nodes, label=label, is_prepared=False)


def python_gets(name: str, *flags: str) -> dict[str, Row]:
    workload = {"firn": PYTHON, "valkey": dataclasses.replace(PYTHON, last_arguments=flags)}
    return {name: Row(workload, request("get"), own_setup(name, nodes=1))}


def transfers(name: str, accounts: int, *rivals: str, flags: tuple[str, ...] = ()) -> dict[str, Row]:
    client = dataclasses.replace(TRANSFERS, keys=accounts)
    clients = {"firn": dataclasses.replace(client, last_arguments=flags),
               "postgres": dataclasses.replace(client, command=("firn-bench-transfers-postgres",)),
               "etcd": dataclasses.replace(client, command=GOROUTINES.command,
                                           last_arguments=("transfers", "etcd", "--own-connections"))}
    workload = {system: clients[system] for system in ("firn", *rivals)}
    return {name: Row(workload, setup=own_setup(name), seconds=2)}


def go_rows() -> dict[str, Row]:
    def clients(workload: str, keys: int, *systems: str) -> dict[str, Client]:
        return {system: dataclasses.replace(GOROUTINES, keys=keys, last_arguments=(workload, system))
                for system in systems}

    beside_valkey = clients("records", GOROUTINES.keys, "firn", "go-redis", "valkey-go")
    records, setup = beside_valkey | clients("records", GOROUTINES.keys, "etcd"), Setup(label="go")
    return {"go-gets": Row(records, request("get"), setup, seconds=1),
            "go-puts": Row(records, request("put"), setup, seconds=1),
            "go-puts-grouped": Row(beside_valkey, request("grouped-put"), setup, seconds=1),
            "go-transfers": Row(clients("transfers", 10_000, "firn", "postgres", "etcd"),
                                setup=own_setup("go-transfers"), seconds=2)}


def zone_rows(zone: int, *operations: str) -> dict[str, Row]:
    workload = dict.fromkeys(("firn", "postgres"), dataclasses.replace(STEPS, zone=zone))
    setup = Setup(has_zones=True, label=f"zone {zone}", is_prepared=False)
    return {f"{operation}-zones": Row(workload, request(operation), setup, 0.01, slices=2)
            for operation in operations}


def mirror_rows() -> dict[str, Row]:
    setup = own_setup("mirror")
    mirrors, few_keys = {"firn": MIRRORS}, {"firn": dataclasses.replace(MIRRORS, keys=1000)}
    cached = {"firn": dataclasses.replace(PYTHON, url_suffix=WITH_MIRROR),
              "redis": dataclasses.replace(PYTHON, last_arguments=("--cached",))}
    return {
        **{name: Row(mirrors | {"valkey": ASYNC}, request("get", depth=depth), setup, has_writer=True)
           for name, depth in (("mirror-get", 1), ("mirror-get-pipelined", CONCURRENCY))},
        "mirror-scan": Row(mirrors, request("scan"), setup, has_writer=True),
        "mirror-lag": Row(mirrors, request("lag"), setup),
        **{f"put-{count}-mirrors": Row(few_keys, request("put", count), own_setup("followed"))
           for count in (0, 1, 16)},
        **{f"mirror-python-{operation}": Row(cached, request(operation), own_setup("cached"), 2)
           for operation in ("get", "mixed")}}


def mirror_zone_rows(*operations: str) -> dict[str, Row]:
    client = dataclasses.replace(STEPS, zone=FOLLOWER_ZONE, url_suffix=WITH_MIRROR)
    setup = Setup(has_zones=True, label="mirror", is_prepared=False)
    return {f"mirror-{operation}-zones": Row({"firn": client}, request(operation), setup, 0.01, 2)
            for operation in operations}


def quadstore_rows(name: str, url_suffix: str = "") -> dict[str, Row]:
    setup = Setup(has_zones=True, round_trip_seconds=0.001, label=name, is_prepared=False)
    client = dataclasses.replace(QUADSTORE, url_suffix=url_suffix)
    return {f"{name}-{operation}": Row({"firn": client}, request(operation), setup, seconds=2)
            for operation in ("get", "put")}


GROUPS = {
    "three-nodes": {
        **operation_rows("get"),
        "get-after-burst": Row(ALL_ASYNC, request("burst", depth=16), reference=request("get")),
        "scan": Row({"firn": ASYNC, "postgres": ASYNC}, request("scan"), slices=2),
        **operation_rows("put"),
        # PostgreSQL would commit them one after another, for many times the length of a slice.
        "put-512": Row(dict.fromkeys(("firn", "valkey", "floor"), ASYNC), request("put", depth=512)),
        "python-puts": Row(dict.fromkeys(PRODUCTS, PYTHON), request("put")),
        "get-lease": basic_rows("get", Setup(has_lease=True))["get"]},
    "one-node": setup_rows(Setup(nodes=1), "-1-node"),
    "five-nodes": setup_rows(Setup(nodes=5), "-5-nodes"),
    "tls": setup_rows(Setup(has_tls=True), "-tls"),
    "nodejs": {f"{operation}-promises": Row(dict.fromkeys(("firn", "valkey"), PROMISES),
                                            request(operation)) for operation in ("get", "put")},
    "libraries": {**python_gets("python-gets"), **python_gets("python-gets-tuned", "--tuned"),
                  "get-asyncio": Row(dict.fromkeys(("firn", "valkey"), TASKS), request("get")),
                  **transfers("transfers", 10_000, "postgres", "etcd"),
                  **transfers("transfers-in-flight", 10_000, "postgres", flags=("--in-flight",)),
                  **transfers("hot-transfers", 10, "postgres")},
    "go": go_rows(),
    "zones": {**zone_rows(FOLLOWER_ZONE, "get", "scan", "put", "transfer", "five-reads"),
              **zone_rows(EMPTY_ZONE, "open-get", "open-put")},
    "mirror": mirror_rows(),
    "mirror-zones": mirror_zone_rows("get", "scan", "transfer", "five-reads"),
    "quadstore": quadstore_rows("quadstore") | quadstore_rows("mirror-quadstore", WITH_MIRROR),
}
ROWS = {name: row for group in GROUPS.values() for name, row in group.items()}
LOADS = ("compacting", "sustained", "joining")  # Only Firn runs these: see loads.py.
LOAD_CONNECTIONS, LOAD_BATCH = 1 + 16, 100  # The first connection only reads.


def keys_needed(name: str, systems: list[str]) -> int:
    """Returns the fewest keys with which these systems can run a row or a load."""
    if name in LOADS:
        return LOAD_CONNECTIONS * LOAD_BATCH
    workload = ROWS[name].workload | {"before": ROWS[name].workload["firn"]}
    return max((workload[system].keys_min for system in systems if system in workload), default=1)
