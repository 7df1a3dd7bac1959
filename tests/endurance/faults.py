# SPDX-License-Identifier: Apache-2.0
"""The faults of the run. Each is one that docs/guarantees.md promises to survive, and each fails
unless the cluster notices it, serves meanwhile if it has a quorum, and recovers in full."""
import collections
import contextlib
import random
import re
import signal
import time

from archiving import moment
from damaging import delete, flip, synced_writes, truncate
from program import try_run

# A moment to restore later, and an empty transaction around it. Only a kill of all members
# may leave a gap in the archive.
Mark = collections.namedtuple("Mark", "name moment attempt may_be_lost")


class Faults:
    def __init__(self, deployment, load, history, transactions, seed):
        self.counts = collections.Counter()
        self.marks = []
        self.damaged = collections.defaultdict(set)  # File names, by member.
        self._members, self._bucket, self._balancer = deployment.members, deployment.bucket, deployment.balancer
        self._load, self._history, self._transactions = load, history, transactions
        self._random = random.Random(seed)
        # It is never damaged. Restarts hide leaks, so after a while it is not killed either.
        self.survivor = self._random.choice(self._members)
        self.survivor_started = time.monotonic()
        self._spares_survivor = False
        self._name = ""
        self._kinds = {
            "leader killed": lambda: self._kill(self._victim(leads=True)),
            "follower killed": lambda: self._kill(self._victim(leads=False)),
            "follower killed until it needs a snapshot": self._kill_for_long,
            "leader paused": lambda: self._pause(self._leader()),
            "follower paused": lambda: self._pause(self._random.choice(self._others(self._leader()))),
            "table damaged": lambda: self._damage_store("sst"),
            "blob file damaged": lambda: self._damage_store("blob"),
            "Raft log damaged": self._damage_log,
            "bucket killed": lambda: self._outage(self._bucket.kill, self._bucket.start),
            "bucket hanging": lambda: self._outage(self._bucket.pause, self._bucket.resume),
            "leader killed without a bucket": lambda: self._outage(
                self._bucket.kill, self._bucket.start, lambda: self._kill(self._victim(leads=True))),
            "balancer killed": self._kill_balancer,
            "all killed": self._kill_all}

    def rounds(self, spare_survivor_at):
        """Yields the names of faults without end. Each round has every kind once, and the first
        starts with the kill of all members."""
        yield "all killed"
        while True:
            for name in self._random.sample(list(self._kinds), len(self._kinds)):
                self._spares_survivor = time.monotonic() >= spare_survivor_at
                if name != "all killed" or not self._spares_survivor:
                    yield name

    def has_had_every_kind(self):
        return self.counts.keys() == self._kinds.keys()

    def inject(self, name):
        self._name = name
        self._serve(self._members, self._random.uniform(1, 6))
        self._mark("before", may_be_lost=name == "all killed")
        self._kinds[name]()
        self._await_recovery()
        self.counts[name] += 1

    def await_archives(self):
        """Waits until each member's archive is healthy, and has all that was written by now."""
        began = time.monotonic()

        def has_archived(member):
            waited, metrics = time.monotonic() - began, member.metrics()
            return (metrics.sum("firn_archive_lag_seconds") < waited
                    and not metrics.sum("firn_archive_failing"))
        for member in self._members:
            self._load.until(lambda: has_archived(member), f"the archive of {member.name}")

    def _await_recovery(self):
        self._balancer.check_alive()
        for member in self._members:
            self._load.until(lambda: member.check_alive() or member.is_ready(), f"{member.name} ready")
        self._serve(self._members, 0)
        self._load.await_watchers()
        self.await_archives()
        self._mark("after")
        self.await_archives()

    def _mark(self, when, may_be_lost=False):
        with self._transactions.history.reading() as attempt:
            self.marks.append(Mark(f"{when}: {self._name}", self._history.moment(moment), attempt, may_be_lost))

    def _serve(self, members, seconds):
        """Waits for the writes that the load makes in about that time, and for each of the other clients."""
        self._load.await_writes(self._load.rate * seconds / 2, members)
        self._transactions.await_progress(members)

    def _others(self, member):
        return [each for each in self._members if each is not member]

    def _leader(self, members=None):
        def leader():
            leaders = [each for each in members or self._members
                       if each.metrics().sum("firn_raft_leader")]
            return len(leaders) == 1 and leaders[0]
        return self._load.until(leader, "one leader")

    def _victim(self, leads):
        """Returns a member that may be killed, and moves the leadership if it has to."""
        allowed = self._others(self.survivor) if self._spares_survivor else self._members
        if not leads:
            leader = self._leader()
            return self._random.choice([each for each in allowed if each is not leader])
        successor = self._random.choice(allowed)

        def allowed_leader():
            if (leader := self._leader()) in allowed:
                return leader
            try_run("transfer", successor.addresses["node"], "--endpoints", leader.addresses["client"],
                    **leader.environment)
            return None
        return self._load.until(allowed_leader, "a transfer of the leadership")

    def _await_absence(self, member):
        """The others must have a leader that misses the member, and must serve."""
        def is_missed():
            listed = self._leader(self._others(member)).ask("members")["members"]
            return not next(each["active"] for each in listed
                            if each["node_id"] == member.addresses["node"])
        self._serve(self._others(member), self._random.uniform(0, 4))
        self._load.until(is_missed, f"the leader to miss {member.name}")
        self._mark("during")

    @contextlib.contextmanager
    def _killed(self, *members):
        with self._transactions.rush():
            for member in members:
                member.check_alive()
                member.signal(signal.SIGKILL)
        for member in members:
            member.kill()
            assert member.process.returncode == -signal.SIGKILL, member.name
        yield
        for member in members:
            member.serve(member.settings, **member.environment)
        for member in members:
            member.await_ready()
        if self.survivor in members:
            self.survivor_started = time.monotonic()

    def _kill(self, member):
        with self._killed(member):
            self._await_absence(member)

    def _kill_for_long(self):
        member = self._victim(leads=False)
        stores = set(member.data.glob("store-*"))
        with self._killed(member):
            self._await_absence(member)
            segments = [path for each in self._others(member) for path in each.data.glob("raft/*.wal")
                        if _is_in_use(path)]
            self._load.until(lambda: not any(path.exists() for path in segments), "truncated logs")
        self._load.until(lambda: not stores & set(member.data.glob("store-*")), "a new store")

    def _kill_all(self):
        term = self._leader().metrics().sum("firn_raft_term")
        with self._killed(*self._members):
            self._mark("during", may_be_lost=True)
        assert self._leader().metrics().sum("firn_raft_term") > term

    def _kill_balancer(self):
        with self._transactions.rush():
            self._balancer.check_alive()
            self._balancer.kill()
        with self._transactions.without_balancer():
            self._serve(self._members, self._random.uniform(1, 5))
            self._mark("during")
        self._balancer.start()

    def _pause(self, member):
        member.pause()
        self._await_absence(member)
        member.resume()

    def _damage_store(self, extension):
        """Damages one file of a running member after another until the cluster has replaced its store:
        a compaction may drop the file first, or the archive may heal it. Either the member's reads
        and its scrub have to find the damage, or a backup."""
        member = self._random.choice(self._others(self.survivor))
        node = "--node", member.addresses["client"]
        backs_up = self._random.random() < 0.5
        rng = random.Random(self._random.random())  # The number of its uses depends on timing.
        path, logged = None, len(member.log())

        def is_replaced():
            nonlocal path, logged
            log, stores = member.log()[logged:], list(member.data.glob("store-*"))
            if len(stores) > 1 or log.rfind("repair needed") > log.rfind("repair finished"):
                return False
            if path and path.parent not in stores and "the store is damaged" in log:
                return True
            live = re.findall(rf'"(\w+\.{extension})"',
                              try_run("levels", "--json", *node, **member.environment).stdout)
            if live and (not path or path.name not in live or f"healed {path.name}" in log):
                path, logged = stores[0] / rng.choice(live), len(member.log())
                with contextlib.suppress(FileNotFoundError):
                    self._damage(member, path, rng)
                self._mark("during")
                if backs_up:
                    try_run("backup", "-", "--plaintext", *node, text=False, **member.environment)
            return False
        self._load.until(is_replaced, f"the repair of {member.name}", interval=1)

    def _damage(self, member, path, rng):
        damage = rng.choice([flip, flip, truncate, delete])
        self.damaged[member].add(path.name)
        print(f"  {damage.__name__} {path.name} of {member.name}", flush=True)
        damage(path)

    def _damage_log(self):
        member = self._random.choice(self._others(self.survivor))
        logged = len(member.log())
        with self._killed(member):
            segment = max(filter(_is_in_use, member.data.glob("raft/*.wal")))
            self._damage(member, segment, self._random)
            self._await_absence(member)
        # No repair is needed if the kill came right after a flush of all entries.
        report = rf"(?s:repair needed.*repair finished)|{re.escape(segment.name)}.*no entry is lost"
        self._load.until(lambda: member.check_alive() or re.search(report, member.log()[logged:]),
                         f"the repair of {member.name}")

    def _outage(self, begin, end, meanwhile=lambda: None):
        begin()
        for member in self._members:
            self._load.until(lambda: member.metrics().sum("firn_archive_failing"),
                             f"{member.name} to report the outage")
        self._serve(self._members, self._random.uniform(1, 5))
        self._mark("during")
        meanwhile()
        end()


def _is_in_use(segment):
    """Whether the member must miss it. A segment is allocated ahead of its use, and VOTE names it
    only after its first write."""
    with contextlib.suppress(FileNotFoundError):
        return len(synced_writes(segment.read_bytes())) > 1
    return False
