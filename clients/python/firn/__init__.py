# SPDX-License-Identifier: Apache-2.0
"""Firn, an ordered key-value store: in this process, or as a replicated cluster.

    with firn.open("my.db") as database:  # Or a cluster: "firn://db1,db2,db3".
        database["user:1"] = "Alice"
        assert database["user:1"] == b"Alice"

    async with firn.aio.open("my.db") as database:  # The same for asyncio.
        assert await database.get("user:1") == b"Alice"

    with firn.SyncClient(["127.0.0.1:7101"]) as client:  # A cluster's gRPC methods, as firn.Client.
        client.Put(key="user:1", value="Alice")
        response = client.Get(key="user:1")
        assert response.found and response.value == b"Alice"

The engine and the client are imported on first use, so using one does not require the other's
dependencies. The docstrings of the engine's classes are in `_engine.pyi`, beside this file.

A call that cannot give the right result raises. Firn issues a `RuntimeWarning` only for a call whose
result is right. Run Python with `-W error` to stop at those too.

The package is fully typed, including the cluster's response messages. To check their repeated
fields, install `types-protobuf`.
"""
import importlib
import pkgutil
import typing

# The engine and the messages (firn.v1) are build outputs and may be elsewhere on the path.
__path__ = pkgutil.extend_path(__path__, __name__)

# pylint: disable=wrong-import-position
from firn.change import Change  # noqa: E402
from firn.errors import (AlreadyExists, Busy, Closed, Conflict, Corruption,  # noqa: E402
                         DatabaseError, InvalidArgument, IoError, NoSpace, NotFound, ReadOnly,
                         SnapshotLost, StoreUnavailable, Unsupported)
from firn.failures import (FirnError, InvalidRequest, Refused, ScanExpired,  # noqa: E402
                           ServerFailure, Unavailable, UnknownOutcome)
from firn.tuple_key import parse_tuple_key, tuple_key, tuple_range  # noqa: E402

if typing.TYPE_CHECKING:
    from firn import aio
    from firn._engine import (Batch, BulkLoad, ChangeStream, Database, Reader, Resources, Scan,
                              Snapshot, Transaction, destroy, list_archive, open, open_archive_at,
                              open_archive_reader, open_reader, restore, restore_archive,
                              rotate_archive_key, verify_archive)
    from firn.client import Client, find_leader
    from firn.options import BackOff, Options, Tls
    from firn.sync_client import SyncClient

_CLIENT = {"Client": "firn.client", "find_leader": "firn.client", "BackOff": "firn.options",
           "Options": "firn.options", "Tls": "firn.options", "SyncClient": "firn.sync_client"}

__all__ = ["AlreadyExists", "BackOff", "Batch", "BulkLoad", "Busy", "Change", "ChangeStream",
           "Client", "Closed", "Conflict", "Corruption", "Database", "DatabaseError", "FirnError",
           "InvalidArgument", "InvalidRequest", "IoError", "NoSpace", "NotFound", "Options",
           "ReadOnly", "Reader", "Refused", "Resources", "Scan", "ScanExpired", "ServerFailure",
           "Snapshot", "SnapshotLost", "StoreUnavailable", "SyncClient", "Tls", "Transaction",
           "Unavailable", "UnknownOutcome", "Unsupported", "aio", "destroy", "find_leader",
           "list_archive", "open", "open_archive_at", "open_archive_reader", "open_reader",
           "parse_tuple_key", "restore", "restore_archive", "rotate_archive_key", "tuple_key",
           "tuple_range", "verify_archive"]


def _import_lazily(name: str) -> object:
    if name == "aio":
        return importlib.import_module("firn.aio")
    if name not in __all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    try:
        value = getattr(importlib.import_module(_CLIENT.get(name, "firn._engine")), name)
    except ModuleNotFoundError as error:
        needed = "'firn[cluster]'" if name in _CLIENT else "firn, which has the engine"
        raise ImportError(f"firn.{name} needs {error.name}: pip install {needed}") from error
    globals()[name] = value
    return value


if not typing.TYPE_CHECKING:  # A type checker would accept every misspelled name.
    __getattr__ = _import_lazily


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
