# SPDX-License-Identifier: Apache-2.0
"""A client that has not worked or recovered fails the run, and so does an error that no fault explains."""
import pytest

import firn
from agent import Code, Failure
from clients import Kind, PythonClient, go_errors
from transactions import WEIGHTS

WORK = [*(body.__name__ for body in WEIGHTS), "look_up"]


class Mirrored(PythonClient):
    """Has done all its work, except for `skipped`. Its last plain read is attempt 5."""

    def __init__(self, skipped=None, **status):
        super().__init__(Kind("mirror", 1, lag=1))
        self.counts.update(what for what in WORK if what != skipped)
        self.last_read = 5
        self._status = {"state": "current", "local_reads": 3, **status}

    def mirror_status(self):
        return self._status


def test_accepts_a_client_that_has_worked_and_recovered():
    Mirrored().check_has_worked()
    assert Mirrored().has_read_locally(after_attempt=4, local_reads_before=2)


@pytest.mark.parametrize("client", [*map(Mirrored, WORK), Mirrored(local_reads=0), PythonClient(Kind("idle", 1))])
def test_finds_a_client_that_has_left_out_some_work(client):
    with pytest.raises(AssertionError, match=f"{client.kind.name} has no"):
        client.check_has_worked()


@pytest.mark.parametrize("state, after_attempt, local_reads_before", [
    ("behind", 4, 2), ("stopped", 4, 2), ("current", 5, 2), ("current", 4, 3)])
def test_finds_a_mirror_that_has_not_recovered(state, after_attempt, local_reads_before):
    assert not Mirrored(state=state).has_read_locally(after_attempt, local_reads_before)


@pytest.mark.parametrize("code, message, raised", [
    (Code.UNKNOWN, "", firn.UnknownOutcome),
    (Code.UNAVAILABLE, "", firn.StoreUnavailable),
    ("", "firn: server failure: the table is damaged", firn.Corruption),
    ("", "firn: server failure: a member has sent a malformed response", Failure),
    ("", "firn: access denied", Failure),
    ("ErrUnavailable+ErrUnknownOutcome", "", Failure),
    (Code.INVALID, "", Failure)])
def test_only_transient_errors_of_go_become_those_of_python(code, message, raised):
    with pytest.raises(raised), go_errors():
        raise Failure(code, message, None)
