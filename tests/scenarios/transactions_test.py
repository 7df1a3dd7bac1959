# SPDX-License-Identifier: Apache-2.0
"""Transactions, failed commits and contention are the same in every language and place."""
from agent import Agent, Code, Target, fails


def test_transaction_reads_its_start_and_its_own_writes(db: Agent) -> None:
    for key in "abcde":
        db.put(key, "1")
    transaction = db.transaction()
    db.put("later", "1")
    transaction.add("a", 2)
    transaction.delete_range("b", "e")
    transaction.append("c", "new")
    transaction.append("e", "0")
    rows = [("a", "3"), ("c", "new"), ("e", "10")]
    assert transaction.multi_get("a", "b", "later") == ["3", None, None]
    assert transaction.scan() == rows
    assert transaction.scan(direction="reverse") == rows[::-1]
    assert db.get("a") == "1"


def test_commit_conflicts_only_with_writes_to_what_it_has_read(db: Agent) -> None:
    def commit_after_write_to(key: str) -> None:
        transaction = db.transaction()
        transaction.get("got")
        transaction.multi_get("first", "second")
        transaction.scan("a", "b")
        transaction.append("commits", key)
        db.put(key, "")
        transaction.commit()

    for key in "got", "second", "a phantom":
        with fails(Code.CONFLICT):
            commit_after_write_to(key)
    commit_after_write_to("b")
    assert db.get("commits") == "b"


def test_failed_commit_writes_nothing_and_its_retry_fails_too(db: Agent) -> None:
    for begin in db.batch, db.transaction:
        db.keyspace("dropped").put("key", "")
        writes = begin()
        writes.put("key", "1")
        writes.keyspace("dropped").put("key", "1")
        db.call("drop_keyspace", "dropped")
        with fails(Code.NOT_FOUND):
            writes.commit()
        with fails():
            writes.commit()
        assert db.scan() == []


def test_keyspace_that_is_newer_than_a_transaction_is_empty_in_it(db: Agent) -> None:
    def commit_in(name: str, other_key: str) -> None:
        transaction = db.transaction()
        assert transaction.get("key") is None
        db.keyspace(name).put(other_key, "later")
        assert transaction.keyspace(name).get("key") is None
        assert transaction.keyspace(name).scan("a", "l") == []
        transaction.keyspace(name).put("key", "1")
        transaction.commit()

    commit_in("first", "unread")
    with fails(Code.CONFLICT):
        commit_in("second", "key")


def test_drop_of_a_keyspace_that_was_only_read_is_a_conflict(db: Agent) -> None:
    db.keyspace("old").put("key", "1")
    transaction = db.transaction()
    assert transaction.keyspace("old").get("key") == "1"
    transaction.put("copy", "1")
    db.call("drop_keyspace", "old")
    with fails(Code.CONFLICT):
        transaction.commit()


def test_oversized_key_fails_the_whole_transaction(db: Agent) -> None:
    def body(transaction: Target, _: int) -> None:
        transaction.put("key", "1")
        transaction.put("k" * 70_000, "1")

    with fails(Code.INVALID):
        db.transact(body)
    assert db.scan() == []


def test_transact_returns_the_error_of_its_body_and_writes_nothing(db: Agent) -> None:
    def body(transaction: Target, attempt: int) -> None:
        assert attempt == 1
        transaction.put("key", "1")

    with fails(text="gave up"):
        db.transact(body, ending="raise")
    assert db.scan() == []


def test_transact_reruns_after_a_conflict(db: Agent) -> None:
    def body(transaction: Target, attempt: int) -> None:
        transaction.append("copy", transaction.get("key"))
        if attempt == 1:
            db.put("key", "new")

    db.put("key", "old")
    assert db.transact(body) == 2
    assert db.get("copy") == "new"


def test_contending_workers_lose_no_update(db: Agent) -> None:
    db.put("counter", "0")
    db.put("goal", "100")
    db.start_counting(workers=8)
    db.receive()
    assert db.multi_get("counter", "sum") == ["100", "100"]
