# SPDX-License-Identifier: Apache-2.0
"""The history's checks accept what a correct store may do, and find each planted anomaly."""
import pytest

import linearizability
from linearizability import Anomaly, Change, History, Row, Watcher

A2 = Row(b"/a", 2, 2, 1, 0, 20)
B3 = Row(b"/b", 3, 3, 1, 0, 30)
A4 = Row(b"/a", 2, 4, 2, 0, 40)
A5 = Row(b"/a", 2, 5, 3, 0, 50)
CHANGES = {2: Change(b"/a", None, A2), 3: Change(b"/b", None, B3), 4: Change(b"/a", A2, A4)}
PUT_A5, DELETE_A = Change(b"/a", A4, A5), Change(b"/a", A4, None)


class Story(History):
    """Starts with the acknowledged CHANGES."""

    def __init__(self):
        super().__init__(b"/", lambda: self.now)
        self.now = 0
        self.watcher = Watcher("first", b"/")
        for change in CHANGES.values():
            self.commit(change)

    def begin(self, change):
        key, before, after = change
        return self.begin_write(key, before.mod_revision if before else 0, after and after.digest,
                                after.lease if after else 0)

    def stream(self, *changes):
        self.watched(self.watcher, self.revision + 1, list(changes))

    def commit(self, change):
        write = self.begin(change)
        self.stream(change)
        self.succeeded(write, self.revision)

    def lease_two_keys(self):
        """Returns the changes of their expiry."""
        self.begin_grant(7, 30)
        rows = Row(b"/e", 5, 5, 1, 7, 50), Row(b"/f", 6, 6, 1, 7, 60)
        for row in rows:
            self.commit(Change(row.key, None, row))
        return [Change(row.key, row, None) for row in rows]


@pytest.fixture(name="story")
def _story():
    return Story()


def finds(anomaly):
    return pytest.raises(Anomaly, match=anomaly)


def test_a_read_may_miss_only_a_concurrent_write(story):
    floor = story.floor
    story.commit(PUT_A5)
    story.read(floor, 4, b"/a", A4)
    story.read(floor, 5, b"/a", A5)
    story.finish()
    with finds("stale read"):
        story.read(story.floor, 4, b"/a", A4)


def test_a_read_may_not_miss_what_an_earlier_read_saw(story):
    story.begin(PUT_A5)
    story.read(story.floor, 5, b"/a", A5)
    with finds("stale read"):
        story.read(story.floor, 4, b"/a", A4)


@pytest.mark.parametrize("row", [A2, None, A4._replace(digest=41)])
def test_a_read_must_equal_its_revision(story, row):
    with finds("wrong read"):
        story.read(4, 4, b"/a", row)


def test_a_response_ahead_of_the_watchers_is_checked_later(story):
    story.begin(PUT_A5)
    story.read(4, 5, b"/a", A4)
    with finds("wrong read"):
        story.stream(PUT_A5)


def test_a_write_may_not_precede_an_earlier_response(story):
    with finds("ordered before"):
        story.succeeded(story.begin(PUT_A5), 4)


def test_an_acknowledged_write_may_not_be_lost(story):
    story.begin(DELETE_A)
    story.succeeded(story.begin(PUT_A5), 5)
    with finds("lost revisions"):
        story.finish()
    with finds("lost write"):
        story.stream(DELETE_A)


def test_a_write_of_unknown_outcome_may_apply_late_but_once(story):
    created = Row(b"/c", 6, 6, 1, 0, 60)
    story.begin(Change(b"/c", None, created))
    story.begin(DELETE_A)  # Never applies.
    story.commit(PUT_A5)
    story.stream(Change(b"/c", None, created))
    story.commit(Change(b"/c", created, None))
    story.finish()
    with finds("no write explains"):
        story.stream(Change(b"/c", None, created._replace(create_revision=8, mod_revision=8)))


def test_a_write_may_not_ignore_its_comparison(story):
    story.begin_write(b"/a", 2, A5.digest)
    with finds("no write explains"):
        story.stream(PUT_A5)


def test_a_true_comparison_may_not_fail(story):
    with finds("true comparison failed"):
        story.conflicted(story.begin(PUT_A5), 4, A4)
    with finds("wrong read"):
        story.conflicted(story.begin(PUT_A5), 4, A2)


def test_a_refused_write_may_not_apply_later(story):
    story.refused(story.begin(PUT_A5))
    with finds("no write explains"):
        story.stream(PUT_A5)


@pytest.mark.parametrize("outcomes, anomaly", [((True, True), "two writes succeeded"),
                                               ((False, False), "failed write took effect")])
def test_exactly_one_of_two_deletes_succeeds(story, outcomes, anomaly):
    def report(write, succeeds):
        story.succeeded(write, 5) if succeeds else story.conflicted(write, 5, None)
    first, second = story.begin(DELETE_A), story.begin(DELETE_A)
    story.stream(DELETE_A)
    report(first, outcomes[0])
    with finds(anomaly):
        report(second, outcomes[1])


@pytest.mark.parametrize("change, anomaly", [
    (Change(b"/a", A2, A5), "wrong previous value"),
    (Change(b"/a", A4, A5._replace(version=1)), "wrong revision or version"),
    (Change(b"/c", None, None), "absent key")])
def test_an_event_must_follow_from_the_state(story, change, anomaly):
    story.begin(change)
    with finds(anomaly):
        story.stream(change)


@pytest.mark.parametrize("prefix, revisions, anomaly", [
    (b"/", [2, 4], "missing event"), (b"/a", [4], "missing event"),
    (b"/", [2, 3, 3], "repeated"), (b"/a", [2, 4, 2], "reordered"), (b"/a", [2, 3], "wrong events")])
def test_every_watcher_sees_each_event_once_and_in_order(story, prefix, revisions, anomaly):
    watcher = Watcher("second", prefix)
    for revision in revisions[:-1]:
        story.watched(watcher, revision, [CHANGES[revision]])
    with finds(anomaly):
        story.watched(watcher, revisions[-1], [CHANGES[revisions[-1]]])


def test_a_watcher_that_stalls_has_not_seen_all(story):
    watcher = Watcher("second", b"/a")
    story.watched(watcher, 2, [CHANGES[2]])
    assert story.has_seen(watcher, 3) and not story.has_seen(watcher, 4)


@pytest.mark.parametrize("floor, rows, count, has_more, anomaly", [
    (4, [A2], 2, True, "stale list"), (3, [A4], 2, True, "wrong page"), (3, [B3], 2, True, "wrong page"),
    (3, [A2], 1, True, "wrong count"), (3, [A2], 2, False, "wrong count")])
def test_a_page_must_equal_its_revision(story, floor, rows, count, has_more, anomaly):
    story.listed(3, 3, b"/", b"0", 1, [A2], 2, True)
    with finds(anomaly):
        story.listed(floor, 3, b"/", b"0", 1, rows, count, has_more)


def test_a_lease_expires_with_all_its_keys(story):
    expiry = story.lease_two_keys()
    story.now = 30
    story.stream(*expiry)
    assert story.leased_keys() == 0


@pytest.mark.parametrize("now, keys, anomaly", [(29, 2, "expired early"), (30, 1, "outlived")])
def test_a_lease_may_not_expire_early_or_in_part(story, now, keys, anomaly):
    expiry = story.lease_two_keys()
    story.now = now
    with finds(anomaly):
        story.stream(*expiry[:keys])


@pytest.mark.parametrize("rows, revision, anomaly", [
    ([A2, B3], 4, r"equals revisions \[3\]"), ([A4], 4, "wrong restore"),
    ([A4, B3._replace(digest=31)], 4, "wrong restore"), ([A2, B3], 3, "another moment")])
def test_a_restore_must_equal_its_revision(story, rows, revision, anomaly):
    story.restored([B3, A4], 4, 4, 4)
    with finds(anomaly):
        story.restored(rows, revision, 4, 4)


def test_a_moment_may_have_only_the_writes_that_began_before_it(story):
    concurrent = story.begin(PUT_A5)
    moment = story.moment(lambda: "noon")
    story.stream(PUT_A5)
    story.succeeded(concurrent, 5)
    story.commit(Change(b"/a", A5, None))
    story.commit(Change(b"/b", B3, None))
    assert (moment.revision_min, moment.revision_max) == (4, 5)


def test_a_response_older_than_the_kept_revisions_is_not_passed_unchecked(monkeypatch):
    monkeypatch.setattr(linearizability, "REVISIONS_KEPT", 1)
    with finds("too late"):
        Story().read(2, 2, b"/a", A2)
