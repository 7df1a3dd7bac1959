# SPDX-License-Identifier: Apache-2.0
"""The retry loop: sends a request, classifies the result, and retries until the call succeeds,
fails permanently or times out.

Both clients run it: from the tasks of one event loop, or from many threads (see waits.py). A call
remembers across attempts whether its request may have been applied.

A write that ends without a known outcome is unsettled until its fence is answered (see fence.py).
Meanwhile no current read starts, because it could miss a write that is applied afterwards. No write
gets a request id either. It could be overwritten by the earlier one, or push that one's result out
of the session. This also limits the unsettled writes to those that were in flight together."""
import asyncio
import collections
import contextlib
import dataclasses
import functools
import time
import typing
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterable
from random import random as fraction

import grpc
from google.protobuf.message import Message

from firn import failures, fence, login
from firn.diagnosis import AttemptFailed, Diagnosis, Remedy, diagnose
from firn.endpoints import ELECTION_TIME, Endpoints
from firn.fence import Verdict, WriteId
from firn.methods import METHODS, Method, Repeat
from firn.options import Options
from firn.v1 import cluster_pb2, kv_pb2
from firn.waits import LoopWaits, Waits

# Maximum leader redirects without backoff, since two nodes may redirect to each other.
HOPS_AT_ONCE_MAX = 3
# For about the length of an election, backoff is capped so that the new leader is found quickly.
ELECTION_WAIT_MAX = 0.1
# Every Nth attempt allows forwarding, in case this client cannot reach the leader. Direct attempts
# find a new leader sooner than a node that is still waiting for the old one.
ATTEMPTS_A_ROUND = 4
WINDOW = 768  # In sequences; a session keeps the results of the last 1024.
SESSIONS_MAX = 8
# The attempt timeout is extended by the request's transfer time at 8 Mbit/s.
BYTES_PER_SECOND = 1_000_000
DOUBLINGS_MAX = 10
# A program may ask for a verdict after other calls have settled the write and moved the session on.
# This covers the most writes that can be in flight together.
VERDICTS_MAX = SESSIONS_MAX * WINDOW
SETTLING_TIME_AT_CLOSE = 1.0
# A node checks passwords slowly on purpose, so a login may need longer than the calls that want it.
LOGIN_TIME_MIN = 10.0

_LOGIN_TIMED_OUT = "timed out waiting for a response"
type _Write = (kv_pb2.PutRequest | kv_pb2.DeleteRequest | kv_pb2.DeleteRangeRequest
               | kv_pb2.BatchWriteRequest | kv_pb2.CompareAndSetRequest)
type _Unknown = type[failures.UnknownOutcome] | type[failures.ServerFailure]


class Transport(typing.Protocol):
    """Makes single attempts, which raise AttemptFailed."""

    async def send(self, endpoint: str, method: Method, request: Message, *, timeout: float,
                   may_forward: bool) -> Message: ...

    def stream(self, endpoint: str, method: Method, request: Message, *,
               timeout: float) -> AsyncIterator[Message]: ...

    async def close(self) -> None: ...


@dataclasses.dataclass
class World:
    """Dependencies that tests replace."""
    transport: Transport
    clock: Callable[[], float] = time.monotonic
    sleep: Callable[[float], Awaitable[None]] = asyncio.sleep
    random: Callable[[], float] = fraction
    waits: Waits | None = None  # None suspends tasks, and backs off with `sleep`.
    lists_members: bool = False  # Allows calls of GetStatus that the program has not asked for.


class Session:
    """Allocates one session's request ids, within WINDOW of the oldest id in flight."""

    def __init__(self, number: int) -> None:
        self.number = number
        self.is_expired = False
        self._last = 0
        self._deadlines: dict[int, float] = {}  # Of the sequences in flight, oldest first.

    def try_assign(self, call: Progress, now: float) -> bool:
        """Gives the call the next id, unless the window is full."""
        while (oldest := next(iter(self._deadlines), 0)) and self._last - oldest + 1 >= WINDOW:
            if self._deadlines[oldest] > now:
                return False
            self.release(oldest)  # Its call cannot retry, and Ctrl-C may have skipped the release.
        sequence = self._last = self._last + 1
        self._deadlines[sequence] = call.deadline
        call.request_id.session = self.number
        call.request_id.sequence = sequence
        call.session = self
        return True

    def release(self, sequence: int) -> None:
        self._deadlines.pop(sequence, None)

    @property
    def in_flight(self) -> int:
        return len(self._deadlines)


class SessionPool:
    """Usually has one session. If a few slow calls block its window, such as writes to held keys,
    the others move on to another session. If many are in flight, the others wait."""

    def __init__(self) -> None:
        self.sessions: list[Session] = []
        self.needs_session = True  # As of the last try_assign.

    def try_assign(self, call: Progress, now: float) -> bool:
        self.sessions = [each for each in self.sessions if not each.is_expired]
        is_assigned = any(each.try_assign(call, now) for each in self.sessions)
        self.needs_session = (not is_assigned and len(self.sessions) < SESSIONS_MAX
                              and sum(each.in_flight for each in self.sessions) <= WINDOW // 2)
        return is_assigned

    def add(self, session: Session) -> None:
        self.sessions.append(session)
        self.needs_session = False


@dataclasses.dataclass
class Progress:
    """The retry state of one call."""
    method: Method
    request: Message = dataclasses.field(repr=False)  # A login's has the password.
    endpoint: str  # Empty means the leader.
    started: float
    deadline: float
    session: Session | None = None
    perhaps_done: bool = False
    is_sending: bool = False  # Stays set if the attempt is cancelled or interrupted.
    always_forwards: bool = False
    problem: str = "timed out before the first attempt"
    overload_reason: str = ""  # Set if the last reason a node gave was overload.
    attempts: int = 0
    may_forward: bool = False  # Whether the last attempt allowed forwarding.
    timeouts: int = 0
    hops: int = 0
    waits: int = 0
    target: str = ""  # Target of the last attempt.
    unreachable: str = ""  # The last address that took no request.
    must_forward: bool = False  # For the next attempt.
    token: login.Token | None = None
    logins: int = 0

    @property
    def request_id(self) -> kv_pb2.RequestId:
        """Only the requests of Repeat.WITH_REQUEST_ID methods have one."""
        return typing.cast(_Write, self.request).request_id

    @property
    def unknown_write(self) -> WriteId | None:
        """The write's id, if its outcome would be unknown were the call to end now."""
        if self.session is None or not (self.perhaps_done or self.is_sending):
            return None
        return WriteId(self.request_id.session, self.request_id.sequence)

    @property
    def may_use_any_member(self) -> bool:
        """Whether the program has named neither a node nor a cluster."""
        return not (self.endpoint or self.method.cluster)

    def has_stale_token(self, failed: AttemptFailed) -> bool:
        return self.token is not None and failed.code is grpc.StatusCode.UNAUTHENTICATED


def _naming(write: WriteId, kind: _Unknown, problem: str) -> failures.FirnError:
    failure = kind(f"{problem}; {fence.advice_for(write)}")
    failure.write_id = str(write)
    return failure


class Caller:
    def __init__(self, endpoints: Iterable[str], options: Options, world: World) -> None:
        self.endpoints = Endpoints(endpoints, world.clock())
        self.options = options
        self.world = world
        # Keyed by endpoint, or "" for the leader. A call pinned to one node must not depend on
        # another for its id.
        self._pools: dict[str, SessionPool] = {}
        self.waits = world.waits or LoopWaits(world.sleep)
        # These two change only within waits.notify.
        self._unsettled: set[WriteId] = set()
        self._verdicts = collections.OrderedDict[WriteId, Verdict]()  # Oldest first.
        self._token: login.Token | None = None
        self._logins: dict[str, Progress] = {}  # The latest by endpoint, unless it has succeeded.

    async def call(self, name: str, request: Message, *, timeout: float | None = None,
                   endpoint: str = "") -> tuple[Message, str]:
        """Returns the response and the address of the responding node."""
        self.waits.enter()
        call = self._start(METHODS[name], request, endpoint, timeout)
        if self._unsettled and fence.needs_settled_writes(call.method, request):
            await self._settle_before(call)
        if self.world.lists_members and not endpoint:
            if node := self.endpoints.start_listing(call.started):
                await self._list_members(node, call)
        has_id = call.method.repeat is Repeat.WITH_REQUEST_ID and self.options.request_ids
        try:
            while True:
                if has_id and call.session is None:
                    await self._assign_request_id(call)
                try:
                    return await self._attempt(call), call.target
                except AttemptFailed as failed:
                    await self._handle_failure(call, failed)
        except BaseException as error:
            if (write := call.unknown_write) and not isinstance(error, failures.FirnError):
                error.add_note(fence.advice_for(write))  # A cancellation, or Ctrl-C.
            raise
        finally:
            self._release(call)

    async def stream(self, name: str, request: Message, endpoint: str,
                     timeout: float | None) -> AsyncGenerator[Message, None]:
        """Yields each response within `timeout`. Unless it is pinned to `endpoint`, a stream fails
        over like any call until its first response. After that, another node would send another
        snapshot, so a failure is final."""
        self.waits.enter()
        timeout = timeout or self.options.timeout
        call = self._start(METHODS[name], request, endpoint, timeout)
        if self._unsettled and fence.needs_settled_writes(call.method, request):
            await self._settle_before(call)
        has_begun = False
        while True:
            # A first response may take long, so a quick call finds a node that is alive.
            call.target = endpoint
            if not endpoint:
                _, call.target = await self.call("GetStatus", METHODS["GetStatus"].request(),
                                                 timeout=self._time_until(call.deadline))
            await self._log_in(call)
            try:
                async for response in self.world.transport.stream(
                        call.target, self._method_for(call), request, timeout=timeout):
                    has_begun = True
                    yield response
                return
            except AttemptFailed as failed:
                if has_begun or (endpoint and not call.has_stale_token(failed)):
                    raise diagnose(failed).failure(failed.text) from failed
                await self._handle_failure(call, failed)

    async def settle(self, write: WriteId, *, timeout: float | None = None,
                     endpoint: str = "") -> Verdict:
        """Never raises Unavailable or Refused, which a program would take for "not applied"."""
        self.waits.enter()
        try:
            return await self._settle(write, endpoint, timeout)
        except failures.FirnError as failure:
            raise _naming(write, failures.UnknownOutcome, str(failure)) from failure

    async def settle_before_close(self) -> None:
        if self._unsettled:
            # RuntimeError means that the client belongs to another event loop or process.
            with contextlib.suppress(failures.FirnError, RuntimeError):
                self.waits.enter()
                await self._settle_all("", self.world.clock() + SETTLING_TIME_AT_CLOSE)

    def _start(self, method: Method, request: Message, endpoint: str,
               timeout: float | None) -> Progress:
        started = self.world.clock()
        return Progress(method, request, endpoint, started,
                        started + (timeout or self.options.timeout))

    async def _settle_before(self, call: Progress) -> None:
        try:
            await self._settle_all(call.endpoint, call.deadline)
        except failures.FirnError as failure:
            # Retrying does not help against a refusal, such as that of an expired token.
            is_refusal = isinstance(failure, failures.Refused)
            kind = failures.Refused if is_refusal else failures.Unavailable
            raise kind("the call was not sent, because an earlier write with an unknown outcome "
                       f"could not be settled: {failure}") from failure

    async def _settle_all(self, endpoint: str, deadline: float) -> None:
        """Settles the writes that are unsettled now. One call sends the fences while the others
        wait, but a pinned call uses only its own node, and waits for no call to another."""
        async def settle(write: WriteId) -> None:
            await self._settle(write, endpoint, self._time_until(deadline))

        async def settle_rest() -> typing.Literal[True]:
            await self.waits.run_all([functools.partial(settle, write) for write in writes
                                      if write in self._unsettled])
            return True

        writes = self._unsettled.copy()
        if not await self.waits.exclusively(f"fence {endpoint}", settle_rest,
                                            deadline - self.world.clock()):
            raise failures.Unavailable("timed out waiting for another call to settle it")

    async def _settle(self, write: WriteId, endpoint: str, timeout: float | None) -> Verdict:
        def record() -> None:
            self._verdicts.setdefault(write, verdict)  # A slower fence may find it forgotten.
            if len(self._verdicts) > VERDICTS_MAX:
                self._verdicts.popitem(last=False)
            self._unsettled.discard(write)

        verdict = self._verdicts.get(write) or await self._fence(write, endpoint, timeout)
        self.waits.notify(record)
        return self._verdicts.get(write, verdict)

    async def _fence(self, write: WriteId, endpoint: str, timeout: float | None) -> Verdict:
        fences = fence.requests_for(write)
        call = self._start(*fences.pop(0), endpoint, timeout)
        call.always_forwards = bool(endpoint)  # A follower that serves reads must get it answered.
        while True:
            try:
                response = await self._attempt(call)
                return fence.verdict_in(call.method, response, write)
            except AttemptFailed as failed:
                if verdict := fence.verdict_of(failed):
                    return verdict
                if not fence.is_unsupported(failed):
                    await self._handle_failure(call, failed)
                elif not fences:
                    raise failures.Refused(
                        f"{call.target} offers neither Commit nor CloseSession; let any proxy in "
                        "front of the node pass them") from failed
                else:
                    call.method, call.request = fences.pop(0)

    async def _list_members(self, node: str, call: Progress) -> None:
        """Makes one short attempt, whose failure is left for `call` to find."""
        method = dataclasses.replace(METHODS["GetStatus"], cluster=self.endpoints.cluster_at(node))
        timeout = min(self.options.attempt_timeout, call.deadline - call.started) / 4
        try:
            status = await self.world.transport.send(node, method, method.request(),
                                                     timeout=timeout, may_forward=False)
            self.endpoints.on_status(node, typing.cast(cluster_pb2.GetStatusResponse, status))
        except AttemptFailed as failed:
            if diagnose(failed).remedy is Remedy.ASK_OTHER:
                self.endpoints.retry_listing()

    async def _log_in(self, call: Progress) -> None:
        """Gives the call the current token."""
        if not self.options.user or not login.needs_token(call.method):
            return
        try:
            call.token = self._token or await self._await_token(call)
        except failures.FirnError as failure:
            call.problem = f"cannot log in: {failure}"
            may_pass = isinstance(failure, failures.Unavailable)
            raise self._failure(call, failures.Unavailable if may_pass else failures.Refused)

    async def _await_token(self, call: Progress) -> login.Token:
        """Calls share a login and its refusal, because a node delays logins after failed ones. The
        login outlives them, or else calls with short timeouts would never get a token."""
        is_own = False

        async def renew() -> login.Token:
            nonlocal is_own
            is_own = True
            return await self._renew_token(call.endpoint, call.deadline)

        while (remaining := call.deadline - self.world.clock()) > 0:
            try:
                if token := await self.waits.share(call.endpoint, renew, remaining):
                    return token
                break
            except failures.Unavailable:  # An earlier call's login may have less time than this call.
                if is_own or self.waits.is_closed:
                    raise
        latest = self._logins.get(call.endpoint)
        raise failures.Unavailable(latest.problem if latest else _LOGIN_TIMED_OUT)

    async def _renew_token(self, endpoint: str, deadline: float) -> login.Token:
        request = login.request_for(self.options.user, self.options.password)
        call = self._start(login.METHOD, request, endpoint,
                           max(deadline - self.world.clock(), LOGIN_TIME_MIN))
        # The call that wanted the last login may have ended before it could learn of a refusal.
        last, self._logins[endpoint] = self._logins.get(endpoint), call
        call.problem = last.problem if last else _LOGIN_TIMED_OUT
        token = self._token
        while token is None:
            try:
                token = self._token = login.token_in(await self._attempt(call))
            except AttemptFailed as failed:
                if login.is_unnecessary(failed):
                    token = self._token = login.Token("")
                elif login.is_refusal(failed):
                    call.problem = f"{call.target}: {failed.text}"
                    raise failures.Refused(call.problem) from failed
                else:
                    await self._handle_failure(call, failed)
        self._logins.pop(endpoint, None)
        return token

    async def _drop_token(self, call: Progress) -> None:
        """Tokens expire in normal operation, so a call's first new login costs no wait."""
        if self._token is call.token:
            self._token = None
        call.logins += 1
        if call.logins > 1:
            await self._wait(call, 0, self.options.back_off.last)

    def _time_until(self, deadline: float) -> float:
        """For a nested call, where 0 would mean the default timeout."""
        return max(deadline - self.world.clock(), 0.001)

    def _release(self, call: Progress) -> None:
        def release(session: Session) -> None:
            # An expired session applies nothing more, and has no result to ask for.
            if (write := call.unknown_write) and not session.is_expired:
                self._unsettled.add(write)
            session.release(call.request_id.sequence)

        if call.session is not None:
            self.waits.notify(functools.partial(release, call.session))
            call.session = None

    async def _assign_request_id(self, call: Progress) -> None:
        pool = self._pools.setdefault(call.endpoint, SessionPool())
        while await self.waits.until(
                lambda: (bool(self._unsettled) or pool.try_assign(call, self.world.clock())
                         or pool.needs_session),
                call.deadline - self.world.clock()):
            if call.session is not None:
                return
            if self._unsettled:
                await self._settle_before(call)
            else:
                await self._await_session(call, pool)
        raise self._failure(call, failures.Unavailable)

    async def _await_session(self, call: Progress, pool: SessionPool) -> None:
        while True:
            await self._log_in(call)  # A node may delay a login for longer than one attempt.
            try:
                if await self.waits.exclusively(
                        call.endpoint, lambda: self._open_session(call, pool),
                        call.deadline - self.world.clock()):
                    return
                raise failures.Unavailable("timed out waiting for another call to open one")
            except failures.Unavailable as failure:
                call.problem = f"cannot open a session: {failure}"
                await self._await_leader(call)

    async def _open_session(self, call: Progress, pool: SessionPool) -> typing.Literal[True]:
        """Uses a single attempt's timeout, so that a call with a short deadline is not stuck behind
        one with a long deadline."""
        if pool.needs_session:
            remaining = self._time_until(call.deadline)
            response, _ = await self.call("OpenSession", METHODS["OpenSession"].request(),
                                          timeout=min(remaining, self.options.attempt_timeout),
                                          endpoint=call.endpoint)
            opened = typing.cast(kv_pb2.OpenSessionResponse, response)
            self.waits.notify(lambda: pool.add(Session(opened.session)))
        return True

    def _attempt_timeout(self, call: Progress) -> float:
        """Returns the next attempt's timeout. The link may be slow or the response large, so the
        timeout doubles after each expiry. Forwarded attempts start with a short timeout, because
        the node may be waiting for a dead leader."""
        remaining = call.deadline - self.world.clock()
        if call.method.is_slow:
            return remaining
        may_retry = call.method.repeat is Repeat.FREELY or call.session is not None
        is_short = call.may_forward and may_retry
        share: float = (self.options.attempt_timeout / (4 if is_short else 1)
                        + call.request.ByteSize() / BYTES_PER_SECOND)
        doublings = max(call.attempts // ATTEMPTS_A_ROUND - 1, 0) if is_short else call.timeouts
        return min(remaining, share * 2.0 ** min(doublings, DOUBLINGS_MAX))

    def _method_for(self, call: Progress) -> Method:
        """Adds what this attempt needs to the method. A timeout cannot tell a dead node from a slow
        link, but the start of a response can. Watching for it costs more than a plain call, so a
        read does that only after a timeout."""
        method = call.method
        if call.token:
            method = dataclasses.replace(method, token=call.token.text)
        if call.may_use_any_member and (cluster := self.endpoints.cluster_at(call.target)):
            method = dataclasses.replace(method, cluster=cluster)
        if call.timeouts and method.reads_keys:
            method = dataclasses.replace(method, transfer_timeout=self._time_until(call.deadline))
        return method

    async def _attempt(self, call: Progress) -> Message:
        if self.options.user:
            await self._log_in(call)
        if not await self.waits.acquire_slot(call.deadline - self.world.clock()):
            raise self._failure(call, failures.Unavailable)
        try:
            return await self._send(call)
        finally:
            self.waits.release_slot()

    async def _send(self, call: Progress) -> Message:
        if self.waits.is_closed:
            call.problem = "the client is closed"
        if call.deadline <= self.world.clock() or self.waits.is_closed:
            raise self._failure(call, failures.Unavailable)
        call.target = call.endpoint or self.endpoints.next()
        call.attempts += 1
        call.may_forward = call.must_forward or call.attempts % ATTEMPTS_A_ROUND == 0
        call.must_forward = False
        call.is_sending = True
        response = await self.world.transport.send(
            call.target, self._method_for(call), call.request, timeout=self._attempt_timeout(call),
            may_forward=call.may_forward or call.always_forwards)
        call.is_sending = call.perhaps_done = False
        if not call.endpoint:
            self.endpoints.on_success(call.target)
        return response

    async def _handle_failure(self, call: Progress, failed: AttemptFailed) -> None:
        """Returns when the next attempt is due, or raises the call's final error."""
        if call.may_use_any_member and failed.codes.cause == kv_pb2.CAUSE_OTHER_CLUSTER:
            self.endpoints.on_other_cluster(call.target)
            failed = dataclasses.replace(failed, was_sent=False)
        diagnosis = diagnose(failed)
        self._describe(call, failed, diagnosis)
        call.perhaps_done = ((call.perhaps_done or diagnosis.perhaps_done)
                             and not failed.is_rejection_by_log)
        call.is_sending = False
        call.timeouts += (failed.code is grpc.StatusCode.DEADLINE_EXCEEDED
                          and not call.may_forward)
        if call.has_stale_token(failed) and not diagnosis.perhaps_done:
            await self._drop_token(call)
            return
        repeat = call.method.repeat
        if diagnosis.remedy is Remedy.GIVE_UP:
            raise self._failure(call, diagnosis.failure)
        if call.perhaps_done and repeat is not Repeat.FREELY and call.session is None:
            raise self._failure(call, failures.UnknownOutcome)
        if diagnosis.remedy is Remedy.ASK_LEADER:
            await self._follow_redirect(call, failed.leader)
        elif diagnosis.remedy is Remedy.ASK_OTHER:
            if not failed.was_sent:
                call.unreachable = call.target
            self.endpoints.on_failure(call.target, self.world.clock())
            await self._await_leader(call)
        else:
            if diagnosis.remedy is Remedy.RENEW_SESSION:
                self._expire(call)
            await self._wait(call, failed.retry_after, self.options.back_off.last)

    async def _follow_redirect(self, call: Progress, leader: str) -> None:
        """Through mapped ports, the leader's own address is unreachable. The node then forwards the
        next attempt, and its next redirect is followed again. A leader that the user has named is
        more likely dead than hidden, so it loses only the attempts that allow forwarding anyway."""
        if call.endpoint:
            raise self._failure(call, failures.Refused)
        next_may_forward = (call.attempts + 1) % ATTEMPTS_A_ROUND == 0
        if leader == call.unreachable and (next_may_forward or leader not in self.endpoints.addresses):
            call.unreachable, call.must_forward = "", True
        else:
            self.endpoints.leader = leader
        call.hops += 1
        if leader == call.target or call.hops > HOPS_AT_ONCE_MAX:
            await self._await_leader(call)

    @staticmethod
    def _describe(call: Progress, failed: AttemptFailed, diagnosis: Diagnosis) -> None:
        """Keeps a node's reason for pushing back (overload, full disk) in the error text, even if a
        later attempt gets no response."""
        call.problem = f"{call.target}: {failed.text or failed.code.name.lower()}"
        if failed.reason:
            call.overload_reason = call.problem if diagnosis.remedy is Remedy.ASK_SAME else ""
        elif call.overload_reason:
            call.problem += f"; before that, {call.overload_reason}"

    def _expire(self, call: Progress) -> None:
        if call.session is not None:
            call.session.is_expired = True
        if call.perhaps_done or call.session is None:
            raise self._failure(call, failures.UnknownOutcome)
        self._release(call)

    async def _await_leader(self, call: Progress) -> None:
        last = self.options.back_off.last
        if self.world.clock() - call.started < ELECTION_TIME:
            last = min(last, ELECTION_WAIT_MAX)
        await self._wait(call, 0, last)

    async def _wait(self, call: Progress, least: float, last: float) -> None:
        """Sleeps for `least` seconds plus a random backoff of at most `last`, or until closed."""
        bound = min(self.options.back_off.first * 2 ** min(call.waits, 20), last)
        call.waits += 1
        call.hops = 0
        wait = min(least, 60.0) + bound * self.world.random()
        if self.world.clock() + wait >= call.deadline or self.waits.is_closed:
            raise self._failure(call, failures.Unavailable)
        await self.waits.pause(wait)

    def _failure(self, call: Progress, kind: type[failures.FirnError]) -> failures.FirnError:
        """An earlier attempt may have been applied, regardless of how the last one failed."""
        if not call.perhaps_done or call.method.repeat is Repeat.FREELY:
            return kind(call.problem)
        unknown: _Unknown = (failures.ServerFailure if kind is failures.ServerFailure
                             else failures.UnknownOutcome)
        if write := call.unknown_write:
            return _naming(write, unknown, call.problem)
        if call.method.repeat is Repeat.WITH_REQUEST_ID:
            return unknown(f"{call.problem}; without a request ID, the write may still be applied "
                           "after a read has missed it: repeat it only if that is harmless")
        return unknown(call.problem)
