# SPDX-License-Identifier: Apache-2.0
"""Client options. Durations are in seconds."""
import dataclasses
import os
import pathlib
import typing


@dataclasses.dataclass(frozen=True)
class Tls:
    """The certificates with which a `Client` or `SyncClient` connects over TLS. Each field holds
    PEM text, or the path of a PEM file. Pass paths if the files are renewed: the client reads them
    again for each new connection, and ignores them while they are incomplete or do not match."""
    authorities: bytes | str | os.PathLike[str] | None = None
    """The authorities to trust. Without them, the client uses the system's trust store."""
    # One PEM text may have both the certificate and its key.
    certificate: bytes | str | os.PathLike[str] | None = dataclasses.field(default=None, repr=False)
    """The client's certificate, if the cluster requires one."""
    key: bytes | str | os.PathLike[str] | None = dataclasses.field(default=None, repr=False)
    """The private key of `certificate`."""

    def __post_init__(self) -> None:
        for field in dataclasses.fields(Tls):
            value = getattr(self, field.name)
            if isinstance(value, str) and "-----BEGIN " in value:
                object.__setattr__(self, field.name, value.encode())
            elif isinstance(value, str | os.PathLike):  # The program may change its directory.
                object.__setattr__(self, field.name, pathlib.Path(value).absolute())


@dataclasses.dataclass(frozen=True)
class BackOff:
    """How long a client waits between two attempts of a call. Each wait is random, up to a bound
    that doubles from `first` to `last` seconds."""
    first: float = 0.02
    last: float = 0.5


@dataclasses.dataclass(frozen=True)
class Options:
    """The options of a `Client` or `SyncClient`. Both also take each field as a keyword
    argument."""
    timeout: float = 10.0
    """The seconds that a whole call may take, including its retries."""
    attempt_timeout: float = 2.0
    """The seconds after which the client abandons one attempt of a call. The next attempt gets
    twice as long, and if it is a read whose response has begun, the rest of `timeout`."""
    back_off: BackOff = BackOff()
    """How long the client waits between attempts."""
    request_ids: bool = True
    """Whether each write carries an ID, so that a retried write is applied only once. Without IDs,
    a write whose response is lost raises `UnknownOutcome` immediately."""
    tls: Tls | None = None
    """The certificates for TLS. Without them, the client connects in plaintext."""
    token: str | bytes = dataclasses.field(default="", repr=False)
    """The output of `firn etcd token`, for a cluster with users. Calls raise `Refused` once the
    token has expired, so a program that runs for long passes `user` and `password` instead."""
    user: str = ""
    """The user as whom the client logs in, whenever it needs a new token."""
    password: str = dataclasses.field(default="", repr=False)
    """The password of `user`."""


class Overrides(typing.TypedDict, total=False):
    """The fields of Options, as keyword arguments of Client."""
    timeout: float
    attempt_timeout: float
    back_off: BackOff
    request_ids: bool
    tls: Tls | None
    token: str | bytes
    user: str
    password: str


class CallOptions(typing.TypedDict, total=False):
    """The keyword arguments that every call accepts."""
    timeout: float | None  # Replaces Options.timeout.
    endpoint: str  # Pins the call to one node.
