# SPDX-License-Identifier: Apache-2.0
"""Tests that a new client gets its token, its session and the cluster's ID in one round trip
(docs/reference/protocol.md, "Start in one round trip")."""
import itertools
import typing

import grpc

from callers import SECONDS_MAX, Caller
from guarded import AUTH, OWN_CLUSTER, OWN_KV, PASSWORD
from methods import METHODS
from wire import fill

LOGIN = AUTH + "Authenticate"
OPEN_SESSION = OWN_KV + "OpenSession"
STATUS = OWN_CLUSTER + "GetStatus"


class Start(typing.NamedTuple):
    token: str
    session: int
    cluster_id: int


class Client:
    """Sends each call to the next of these nodes, as a balancer would."""

    def __init__(self, nodes):
        self.round_trips = 0
        self._caller = Caller()
        self._addresses = itertools.cycle(node.addresses["client"] for node in nodes)

    def exchange(self, *calls):
        """Sends all calls before it waits for any. Each is a path, fields and metadata."""
        self.round_trips += 1
        sent = [self._send(*call) for call in calls]
        for call in sent:
            call.exception()
        return sent

    def _send(self, path, fields, metadata):
        method = METHODS[path]
        return self._caller.channel(next(self._addresses)).unary_unary(
            path, method.request.SerializeToString, method.response.FromString).future(
                fill(method.request(), fields), SECONDS_MAX, tuple(metadata.items()))

    def start_with_password(self, user):
        status, login = self.exchange((STATUS, {}, {}), login_of(user))
        token, session = login.result().token, session_of(login)
        if session is None:
            session = self.exchange((OPEN_SESSION, {}, {"token": token}))[0].result().session
        return Start(token, session, status.result().cluster_id)

    def start(self, token=""):
        status, opened = self.exchange((STATUS, {}, {}), (OPEN_SESSION, {}, {"token": token}))
        return Start(token, opened.result().session, status.result().cluster_id)

    def put(self, start):
        request = {"key": b"a/new", "request_id": {"session": start.session, "sequence": 1}}
        metadata = {"token": start.token, "firn-cluster": f"{start.cluster_id:016x}"}
        return self.exchange((OWN_KV + "Put", request, metadata))[0]


def login_of(user, password=PASSWORD, session="open"):
    return LOGIN, {"name": user, "password": password}, {"firn-session": session} if session else {}


def session_of(login):
    session = dict(login.trailing_metadata() or ()).get("firn-session")
    return session and int(session)


def is_expired(call):
    return dict(call.trailing_metadata() or ()).get("firn-reason") == "SESSION_EXPIRED"


def test_the_first_write_is_the_second_round_trip_at_any_members(start_members):
    guarded = start_members()

    def check(begin):
        for nodes in (*itertools.permutations(guarded.nodes), *zip(guarded.nodes)):
            client = Client(nodes)
            start = begin(client)
            revision = client.put(start).result().revision
            assert client.round_trips == 2
            assert client.put(start).result().revision == revision

    check(lambda client: client.start_with_password("writer"))
    check(lambda client: client.start(guarded.tokens["writer"]))
    guarded.must(AUTH + "AuthDisable")
    check(Client.start)


def test_the_session_of_a_login_belongs_to_its_user(start_guarded):
    guarded = start_guarded()
    client = Client(guarded.nodes)
    start = client.start_with_password("writer")
    assert client.round_trips == 1
    assert is_expired(client.put(start._replace(token=guarded.tokens["root"])))
    assert client.put(start).code() is grpc.StatusCode.OK


def test_a_write_never_creates_a_session(start_guarded):
    guarded = start_guarded()
    client = Client(guarded.nodes)
    start = client.start_with_password("writer")
    Caller(start.token).call(guarded.own, OWN_KV + "CloseSession", {"session": start.session})
    for session in (start.session, start.session + 1) * 2:
        assert is_expired(client.put(start._replace(session=session)))
    assert b"a/new" not in guarded.own_keys()


def test_only_a_successful_login_that_asks_for_a_session_writes(start_guarded):
    guarded = start_guarded()
    client = Client(guarded.nodes)
    before = guarded.must(STATUS).commit_index
    logins = client.exchange(login_of("writer", session=None), login_of("writer", session="later"),
                             login_of("writer", "a guess"), login_of("stranger"))
    assert [login.code().name for login in logins] == ["OK"] * 2 + ["INVALID_ARGUMENT"] * 2
    assert [session_of(login) for login in logins] == [None] * 4
    assert guarded.must(STATUS).commit_index == before
