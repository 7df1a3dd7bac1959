# SPDX-License-Identifier: Apache-2.0
"""Runs one job of mixed_test.py with Python's recipes: URL JOB OWNER NUMBER. agent.go is the same in Go."""
import random
import sys

import firn
from fenced_lock import Lock, LockLost
from leader_election import lead, leaders
from rate_limiter import allow
from secondary_index import Product, delete_product, find_products, put_product


def say(*words):
    print(*words, flush=True)


def write_until_refused(db, lock):
    """Ignores `lost`, as a careless holder would, so that only the token can stop it."""
    def body(transaction):
        lock.check(transaction)
        transaction.append("journal", f"{lock.token} ")

    say("token", lock.token)
    try:
        while True:
            db.transact(body)
    except LockLost:
        say("refused", lock.token)
    lock.lost.wait()
    say("lost", lock.token)


def await_start(db):
    with db.snapshot() as snapshot:
        sequence = snapshot.sequence
    with db.changes_since(sequence, prefix="start", wait=3600) as changes:
        say("ready")
        next(changes)


def main(url, job, owner, number):
    db = firn.open(url, change_retention=3600)
    if job == "hold":
        lock = Lock(db, "a", owner, number / 1000)
        say("token", lock.token)
        lock.lost.wait()
        say("lost", lock.token)
    elif job == "lead":
        lead(db, "a", owner, lambda term: write_until_refused(db, term), number / 1000)
    elif job == "observe":
        for leader in filter(None, leaders(db, "a")):
            say("leader", leader.owner, leader.token)
    elif job == "count":
        await_start(db)
        for _ in range(number):
            with Lock(db, "a", owner, 3600) as lock:  # Only the lock protects this write.
                db["journal"] = db.get("journal", b"") + b"%d " % lock.token
    elif job == "allow":
        await_start(db)
        say("allowed", sum(allow(db, "a", number, 3600) for _ in range(number)))
    elif job == "churn":
        await_start(db)
        for step in range(number):
            product = Product(f"é{random.randrange(8)}", "tea", random.randint(-300, 300))
            db.transact(lambda transaction: put_product(transaction, product) if step % 4 else
                        delete_product(transaction, product.id))
    elif job == "find":
        for product in db.transact(lambda transaction: find_products(transaction, "tea", -number, number)):
            say(product.id, product.price)


if __name__ == "__main__":
    main(*sys.argv[1:4], int(sys.argv[4]))
