# SPDX-License-Identifier: Apache-2.0
"""Exceptions raised by the cluster client, and what the caller should do about each."""


class FirnError(Exception):
    """Base class of all Firn errors. The message names the node, if any."""


class InvalidRequest(FirnError):
    """The request was not applied and can never succeed. Fix it."""


class Refused(FirnError):
    """The request was rejected in the current state and not applied. The message says why."""


class Unavailable(FirnError):
    """The request was not applied before the deadline. Retry later or raise the timeout."""


class UnknownOutcome(FirnError):
    """The request may or may not have been applied. Read, then decide."""
    write_id: str | None = None  # For Database.settle. Only a Database sets it.


class ScanExpired(FirnError):
    """The scan's snapshot is gone. Restart the scan."""


class ServerFailure(FirnError):
    """The node failed, and the request may have been applied. Check the message and the node."""
