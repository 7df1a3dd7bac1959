# SPDX-License-Identifier: Apache-2.0
"""Client options. Durations are in seconds."""
import dataclasses
import typing


@dataclasses.dataclass(frozen=True)
class Tls:
    """PEM bytes, not paths. Without `authorities`, the system's trust store is used."""
    authorities: bytes | None = None
    certificate: bytes | None = None  # Client certificate, if required. Needs `key`.
    key: bytes | None = None


@dataclasses.dataclass(frozen=True)
class BackOff:
    """Waits between attempts: uniformly random up to a bound that doubles from first to last."""
    first: float = 0.02
    last: float = 0.5


@dataclasses.dataclass(frozen=True)
class Options:
    timeout: float = 10.0  # Covers a whole call, including retries.
    attempt_timeout: float = 2.0  # Time before an attempt is abandoned.
    back_off: BackOff = BackOff()
    # Gives each write an id, so that a retried write is applied once. Without ids, a write whose
    # response is lost raises UnknownOutcome immediately.
    request_ids: bool = True
    tls: Tls | None = None
    token: str | bytes = ""  # Auth token from `firn etcd token`, if authentication is enabled.


class Overrides(typing.TypedDict, total=False):
    """The fields of Options, as keyword arguments of Client."""
    timeout: float
    attempt_timeout: float
    back_off: BackOff
    request_ids: bool
    tls: Tls | None
    token: str | bytes


class CallOptions(typing.TypedDict, total=False):
    """The keyword arguments that every call accepts."""
    timeout: float | None  # Replaces Options.timeout.
    endpoint: str  # Pins the call to one node.
