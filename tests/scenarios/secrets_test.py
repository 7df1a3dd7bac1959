# SPDX-License-Identifier: Apache-2.0
"""No language prints the password or the token of a URL."""
import socket
from collections.abc import Iterator

import pytest

from agent import Agent, Code, Failure
from cluster import running_cluster
from program import run
from servers import ANY_PORT

SECRET = "hunter2"


@pytest.fixture(name="guarded", scope="module")
def _guarded() -> Iterator[str]:
    """The address of a node that requires users."""
    with running_cluster(size=1, etcd_listen=ANY_PORT) as cluster:
        address, = cluster.endpoints
        for words in "user add root", "user grant root root", "auth enable":
            run(*words.split(), given=f"{SECRET}\n", FIRN_ENDPOINTS=address)
        yield address


def refusal_of(agent: Agent, url: str) -> Failure:
    with pytest.raises(Failure) as caught:
        agent.open(url)
    assert SECRET not in caught.value.message
    return caught.value


def test_open_database_hides_its_password(guarded: str, agent: Agent) -> None:
    agent.open(f"firn://root:{SECRET}@{guarded}")
    agent.put("key", "1")
    assert SECRET not in "".join(agent.call("describe"))


def test_refused_credentials_are_hidden(guarded: str, agent: Agent) -> None:
    assert "password" in refusal_of(agent, f"firn://root:{SECRET}x@{guarded}").message
    assert "token" in refusal_of(agent, f"firn://{guarded}?token={SECRET}").message


def test_malformed_url_is_hidden(guarded: str, agent: Agent) -> None:
    for rest in (f"root:{SECRET}@", f"root:{SECRET}@127.0.0.1:port",
                 f"root:{SECRET}@{guarded}?timeout=soon", f"{guarded}?tokn={SECRET}"):
        assert refusal_of(agent, f"firn://{rest}").code == Code.INVALID


def test_unreachable_member_is_named_without_the_password(agent: Agent) -> None:
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{refusing.getsockname()[1]}"
        failure = refusal_of(agent, f"firn://root:{SECRET}@{address}?timeout=100ms")
    assert failure.code == Code.UNAVAILABLE and address in failure.message
