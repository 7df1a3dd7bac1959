# SPDX-License-Identifier: Apache-2.0
"""Exceptions raised by the cluster client, and what the caller should do about each."""


class FirnError(Exception):
    """The base class of all of Firn's errors. The message names the node, if one is involved."""


class InvalidRequest(FirnError):
    """The request was not applied, and can never succeed. Change the request."""


class Refused(FirnError):
    """The request was rejected in the current state and not applied. The message says why."""


class Unavailable(FirnError):
    """The request was not applied before its deadline. Retry later, or raise the timeout."""


class UnknownOutcome(FirnError):
    """The request may have been applied, or may be applied later. Pass `write_id` to the `settle`
    of your database or client, and repeat the write only if the answer is `"never applied"`."""

    write_id: str | None = None
    """The ID to pass to `settle`. It is `None` if the request had no request ID."""


class ScanExpired(FirnError):
    """The scan's snapshot is gone. Restart the scan."""


class ServerFailure(FirnError):
    """The node failed, and the request may have been applied. Check the node that the message
    names, and `settle` a write before you repeat it."""

    write_id: str | None = None
    """The ID to pass to `settle`. It is `None` if the request had no request ID."""
