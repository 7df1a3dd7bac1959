# SPDX-License-Identifier: Apache-2.0
"""A queue of shell commands that survives crashed workers.

    python3 job_queue.py jobs.db add greet 'echo hello'
    python3 job_queue.py jobs.db work --threads 4
    python3 job_queue.py jobs.db list

One process at a time can open a directory. Replace jobs.db with firn://db1,db2,db3, and any number
of machines share the queue.

The schedule orders jobs by the time when they are due. A worker leases a job by moving it into the
future, and keeps doing so while the command runs. If the worker crashes, the job becomes due again.
So a command may run more than once, but only its last run records a result. The workers' clocks
must differ by less than half a lease.
"""
import argparse
import concurrent.futures
import dataclasses
import json
import subprocess
import sys
import time

import firn

POLL_SECONDS = 0.1


@dataclasses.dataclass
class Job:
    name: str
    command: str
    due: float
    attempts: int = 0  # Also identifies the current lease.
    exit_code: int | None = None

    @property
    def schedule_key(self) -> bytes:
        return firn.tuple_key(self.due, self.name)


class Queue:
    def __init__(self, db: firn.Database) -> None:
        self._db = db
        self._jobs = db.keyspace("jobs")  # Maps a name to its job.
        self._schedule = db.keyspace("schedule")  # Has the names of unfinished jobs.

    def add(self, name: str, command: str) -> None:
        """Ignores a name that exists, so it is safe to repeat."""
        def body(transaction: firn.Transaction) -> None:
            if name not in transaction.keyspace(self._jobs):
                self._store(transaction, Job(name, command, due=time.time()))
        self._db.transact(body)

    def lease(self, seconds: float) -> Job | None:
        """Returns the job that has been due for longest, if any."""
        def body(transaction: firn.Transaction) -> Job | None:
            schedule = transaction.keyspace(self._schedule)
            for key, name in schedule.scan(upper=firn.tuple_key(time.time())):
                job = self._load(transaction, name)
                schedule.delete(key)
                job.due = time.time() + seconds
                job.attempts += 1
                self._store(transaction, job)
                return job
            return None
        return self._db.transact(body)

    def renew(self, job: Job, seconds: float) -> bool:
        """Returns False if another worker has taken the job over."""
        return self._update(dataclasses.replace(job, due=time.time() + seconds))

    def finish(self, job: Job, exit_code: int) -> bool:
        """Returns False if another worker has taken the job over."""
        return self._update(dataclasses.replace(job, exit_code=exit_code))

    def is_drained(self) -> bool:
        return not self._schedule

    def jobs(self) -> list[Job]:
        return [Job(**json.loads(value)) for value in self._jobs.values()]

    def _update(self, job: Job) -> bool:
        def body(transaction: firn.Transaction) -> bool:
            stored = self._load(transaction, job.name)
            if stored.attempts != job.attempts:
                return False
            transaction.keyspace(self._schedule).delete(stored.schedule_key)
            self._store(transaction, job)
            return True
        return self._db.transact(body)

    def _load(self, transaction: firn.Transaction, name: str | bytes) -> Job:
        return Job(**json.loads(transaction.keyspace(self._jobs)[name]))

    def _store(self, transaction: firn.Transaction, job: Job) -> None:
        transaction.keyspace(self._jobs)[job.name] = json.dumps(dataclasses.asdict(job))
        if job.exit_code is None:
            transaction.keyspace(self._schedule)[job.schedule_key] = job.name


def run(queue: Queue, job: Job, lease_seconds: float) -> None:
    with subprocess.Popen(job.command, shell=True) as process:
        while True:
            try:
                queue.finish(job, process.wait(lease_seconds / 3))
                return
            except subprocess.TimeoutExpired:
                if not queue.renew(job, lease_seconds):
                    process.kill()
                    return


def work(queue: Queue, lease_seconds: float) -> None:
    """Runs jobs until all have finished."""
    while True:
        try:
            if job := queue.lease(lease_seconds):
                run(queue, job, lease_seconds)
                continue
            if queue.is_drained():
                return
        except (firn.StoreUnavailable, firn.UnknownOutcome, firn.SnapshotLost) as error:
            print(f"retrying: {error}", file=sys.stderr)  # At worst, a lease runs out.
        time.sleep(POLL_SECONDS)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description="A queue of shell commands.")
    parser.add_argument("location", help="a directory, or a URL such as firn://db1,db2,db3")
    actions = parser.add_subparsers(dest="action", required=True)
    add = actions.add_parser("add", help="add a job")
    add.add_argument("name")
    add.add_argument("command")
    worker = actions.add_parser("work", help="run jobs until all have finished")
    worker.add_argument("--threads", type=int, default=1)
    worker.add_argument("--lease", type=float, default=30, metavar="SECONDS")
    actions.add_parser("list", help="print each job as JSON")
    return parser.parse_args()


def main() -> None:
    arguments = parse_arguments()
    with concurrent.futures.ThreadPoolExecutor(getattr(arguments, "threads", 1)) as pool:
        # Closing the database also stops the workers after Ctrl-C.
        with firn.open(arguments.location) as db:
            queue = Queue(db)
            if arguments.action == "add":
                queue.add(arguments.name, arguments.command)
            elif arguments.action == "work":
                list(pool.map(lambda _: work(queue, arguments.lease), range(arguments.threads)))
            else:
                for job in queue.jobs():
                    print(json.dumps(dataclasses.asdict(job)))


if __name__ == "__main__":
    main()
