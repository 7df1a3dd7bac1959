# SPDX-License-Identifier: Apache-2.0
"""The checks of transactions accept what a correct store may do, and find each planted anomaly."""
import pytest

import serializability
from firn import Change
from linearizability import Anomaly
from serializability import RECEIPT, Freshness, Mirror, Outcome, Read, TransactionHistory, Write

ADD = Write("other", "add", b"a", b"5")


def put(key, value):
    return Write("", "put", key, value)


def delete(key):
    return Write("", "delete", key)


def got(key, value, keyspace=""):
    return Read(keyspace, key, key + b"\0", [(key, value)] if value else [])


def scanned(*keys):
    return Read("", b"a", b"m", [(key, b"1") for key in keys])


class Story(TransactionHistory):
    """Starts with a = b = 1. The commit at position N has the sequence 10 N."""

    def __init__(self):
        self.now = 0
        super().__init__(lambda: self.now)
        self.commit(put(b"a", b"1"), put(b"b", b"1"))

    def attempt(self, *steps, outcome=None, mirror=None):
        attempt = self.begin(mirror)
        attempt.steps += [*steps, put(RECEIPT, b"%d" % attempt.number)]
        if outcome:
            self.end(attempt, outcome)
        return attempt

    def stream(self, steps, sequence=None):
        self.streamed([Change(sequence or 10 * (self.position + 1), **step._asdict(), expires=None,
                              ends_batch=step is steps[-1]) for step in steps if isinstance(step, Write)])

    def commit(self, *steps, mirror=None):
        """Also has all attempts checked that have ended."""
        self.stream(self.attempt(*steps, outcome=Outcome.COMMITTED, mirror=mirror).steps)

    def read(self, *steps, mirror=None):
        with self.reading(mirror) as attempt:
            attempt.steps += steps
        return attempt


@pytest.fixture(name="story")
def _story():
    return Story()


@pytest.fixture(name="mirror")
def _mirror(story):
    """Has a lag of 10. At the time 100, another client has just set a = b = 2."""
    story.now = 100
    story.commit(put(b"a", b"2"), put(b"b", b"2"))
    return Mirror(lag=10)


def finds(anomaly):
    return pytest.raises(Anomaly, match=anomaly)


def test_transactions_see_earlier_commits_and_their_own_writes(story):
    story.commit(ADD, ADD, got(b"a", b"10", "other"), got(b"a", b"1"), put(b"c", b"1"))
    story.commit(scanned(b"a", b"b", b"c"), Write("", "delete_range", b"a", upper=b"c"), scanned(b"c"))
    story.commit(delete(b"c"))
    story.read(scanned(), got(b"a", b"10", "other"))
    story.commit()


def test_concurrent_commits_without_a_conflict_may_have_any_order(story):
    first, second = story.attempt(scanned(b"a", b"b"), ADD), story.attempt(put(b"m", b"1"), ADD)
    story.end(first, Outcome.COMMITTED)
    story.stream(second.steps)
    story.stream(first.steps)
    story.end(second, Outcome.COMMITTED)
    story.commit(got(b"a", b"10", "other"))


@pytest.mark.parametrize("value", [b"1", b"2", b"3"])
def test_reader_may_see_any_state_of_its_lifetime(story, value):
    with story.reading() as reader:
        story.commit(put(b"a", b"2"))
        unstreamed = story.attempt(put(b"a", b"3"))
        reader.steps.append(got(b"a", value))
    story.stream(unstreamed.steps)
    story.commit()
    assert (reader.floor, reader.ceiling) == (1, 3)


def test_commit_of_unknown_outcome_may_apply_late_or_never(story):
    late, _ = (story.attempt(ADD, outcome=Outcome.UNKNOWN) for _ in range(2))
    story.commit(got(b"a", None, "other"))
    story.stream(late.steps)
    story.commit(got(b"a", b"5", "other"))


def test_finds_a_lost_commit(story):
    story.attempt(ADD, outcome=Outcome.COMMITTED)
    with finds("commit was lost"):
        story.commit()


@pytest.mark.parametrize("outcome", [None, Outcome.COMMITTED, Outcome.UNKNOWN])
def test_finds_a_doubled_commit(story, outcome):
    attempt = story.attempt(ADD, outcome=outcome)
    story.stream(attempt.steps)
    with finds("applied twice"):
        story.stream(attempt.steps)


@pytest.mark.parametrize("applied", [(0, 1), (0, 2), (1, 2), (0, 1, 1, 2)])
def test_finds_a_partial_or_altered_commit(story, applied):
    attempt = story.attempt(put(b"a", b"2"), ADD)
    with finds("partial or altered"):
        story.stream([attempt.steps[index] for index in applied])


@pytest.mark.parametrize("total", [None, b"10"])
def test_finds_a_lost_or_doubled_write_that_the_stream_hides(story, total):
    story.commit(put(b"a", b"2"), ADD)
    story.read(got(b"a", b"2"), got(b"a", total, "other"))
    with finds("inconsistent reads"):
        story.commit()


def test_finds_a_commit_after_its_refusal(story):
    attempt = story.attempt(ADD, outcome=Outcome.NOT_APPLIED)
    with finds("after its refusal"):
        story.stream(attempt.steps)


def test_finds_a_refusal_after_its_commit(story):
    attempt = story.attempt(ADD)
    story.stream(attempt.steps)
    with finds("refused commit was applied"):
        story.end(attempt, Outcome.NOT_APPLIED)


@pytest.mark.parametrize("reads, first, second", [
    pytest.param([got(b"a", b"1")], put(b"a", b"2"), put(b"a", b"3"), id="lost update"),
    pytest.param([got(b"a", b"1"), got(b"b", b"1")], delete(b"a"), delete(b"b"), id="write skew"),
    pytest.param([scanned(b"a", b"b")], put(b"c", b"1"), put(b"d", b"1"), id="phantom"),
    pytest.param([scanned(b"a", b"b")], delete(b"b"), ADD, id="vanished row"),
    pytest.param([got(b"a", None, "other")], ADD, delete(b"a"), id="add to an absent key")])
def test_finds_a_missed_conflict(story, reads, first, second):
    loser = story.attempt(*reads, second)
    story.commit(*reads, first)
    with finds("despite a conflict"):
        story.stream(loser.steps)


@pytest.mark.parametrize("witness", ["writer", "stream", "reader"])
def test_finds_a_read_that_is_older_than_what_a_client_has_seen(story, witness):
    writer = story.attempt(put(b"a", b"2"), outcome=Outcome.COMMITTED if witness == "writer" else None)
    if witness == "stream":
        story.stream(writer.steps)
    if witness == "reader":
        story.read(got(b"a", b"2"))
    story.read(got(b"a", b"1"))
    if witness != "stream":
        story.stream(writer.steps)
    with finds("stale"):
        story.commit()


@pytest.mark.parametrize("outcome", [Outcome.NOT_APPLIED, Outcome.UNKNOWN])
def test_finds_reads_from_two_states_in_an_attempt_that_does_not_commit(story, outcome):
    reader = story.attempt(got(b"a", b"1"), got(b"b", b"2"))
    story.commit(put(b"a", b"2"), put(b"b", b"2"))
    story.end(reader, outcome)
    with finds("inconsistent reads"):
        story.commit()


def test_finds_a_read_of_an_uncommitted_write(story):
    story.attempt(put(b"a", b"2"))
    story.read(got(b"a", b"2"))
    with finds("inconsistent reads"):
        story.commit()


def test_finds_a_doubled_add_that_is_its_own_receipt(story):
    attempt = story.begin()
    attempt.steps.append(Write("", "add", RECEIPT + b"sum", b"%d" % attempt.number))
    story.stream(attempt.steps)
    with finds("applied twice"):
        story.stream(attempt.steps)


def test_mirror_may_miss_what_other_handles_have_seen_within_its_lag(story, mirror):
    story.read(got(b"a", b"2"), mirror=Mirror(lag=10))
    story.now = 110
    story.read(got(b"a", b"1"), got(b"b", b"1"), mirror=mirror)
    story.read(got(b"a", b"2"), mirror=mirror)
    story.commit()


@pytest.mark.parametrize("freshness", [Freshness.MIRRORED, Freshness.TENTATIVE])
@pytest.mark.parametrize("now, reads", [
    pytest.param(110.1, [got(b"a", b"1")], id="beyond the lag"),
    pytest.param(100, [got(b"a", b"2"), got(b"b", b"1")], id="half a commit"),
    pytest.param(100, [got(b"a", b"3")], id="never written")])
def test_finds_a_wrong_read_of_a_mirror(story, mirror, freshness, now, reads):
    story.now = now
    story.end(story.attempt(*reads, mirror=mirror), Outcome.NOT_APPLIED, freshness)
    with finds("stale or inconsistent"):
        story.commit()


def test_lag_counts_from_the_acknowledgement_of_a_write_to_the_start_of_a_read(story, mirror):
    writer = story.attempt(put(b"a", b"3"))
    story.now = 200
    story.end(writer, Outcome.COMMITTED)
    with story.reading(mirror) as slow:
        story.now = 300
        slow.steps.append(got(b"a", b"2"))
    story.stream(writer.steps)
    story.commit()


@pytest.mark.parametrize("witness", ["own write", "plain read", "other keyspace", "transaction"])
def test_finds_a_handle_that_goes_back(story, mirror, witness):
    story.commit(put(b"a", b"3"), ADD, mirror=mirror if witness == "own write" else None)
    if witness == "plain read":
        story.read(got(b"a", b"3"), mirror=mirror)
    if witness == "other keyspace":
        story.read(got(b"a", b"5", "other"), mirror=mirror)
    if witness == "transaction":
        story.attempt(got(b"b", b"2"), outcome=Outcome.NOT_APPLIED, mirror=mirror)
    story.read(got(b"a", b"2"), mirror=mirror)
    with finds("stale"):
        story.commit()


def test_handle_has_not_seen_the_state_of_a_call_that_has_failed_or_still_runs(story, mirror):
    story.attempt(outcome=Outcome.NOT_APPLIED, mirror=mirror)
    with story.reading(mirror) as earlier:
        story.read(got(b"a", b"2"), mirror=mirror)
        earlier.steps.append(got(b"a", b"1"))
    story.commit()


def test_first_run_of_transact_may_be_behind_its_handle(story, mirror):
    story.read(got(b"a", b"2"), mirror=mirror)
    story.end(story.attempt(got(b"a", b"1"), mirror=mirror), Outcome.NOT_APPLIED, Freshness.TENTATIVE)
    story.commit()


@pytest.mark.parametrize("outcome, anomaly", [(Outcome.NOT_APPLIED, "stale"), (Outcome.COMMITTED, "conflict")])
def test_finds_a_transaction_that_has_the_lag_of_its_mirror(story, mirror, outcome, anomaly):
    attempt = story.attempt(got(b"a", b"1"), outcome=outcome, mirror=mirror)
    with finds(anomaly):
        story.stream(attempt.steps) if outcome is Outcome.COMMITTED else story.commit()


def test_finds_a_current_read_that_is_older_than_what_a_mirror_has_shown(story, mirror):
    writer = story.attempt(put(b"a", b"3"))
    story.read(got(b"a", b"3"), mirror=mirror)
    story.read(got(b"a", b"2"))
    story.stream(writer.steps)
    with finds("stale"):
        story.commit()


def test_finds_a_sequence_that_does_not_increase(story):
    with finds("repeated or reordered"):
        story.stream(story.attempt(ADD).steps, sequence=10)


def test_restore_must_have_the_state_of_its_sequence_within_the_bounds(story):
    story.commit(delete(b"b"), ADD)
    story.commit(ADD)
    state = {("", b"a"): b"1", ("", RECEIPT): b"2", ("other", b"a"): b"5"}
    for sequence in 20, 29:
        story.restored(state, sequence, 2, 2)
    for wrong, sequence in (state, 19), (state, 30), (state | {("", b"b"): b"1"}, 20):
        with finds("wrong restore"):
            story.restored(wrong, sequence, 1, 3)
    for position in 1, 3:
        with finds("another moment"):
            story.restored(state, 20, position, position)


def test_old_states_are_dropped_and_a_reader_that_needs_them_fails(story, monkeypatch):
    monkeypatch.setattr(serializability, "STATES_KEPT", 2)
    with story.reading():
        story.commit()
        story.commit()
    with finds("too late"):
        story.commit()
