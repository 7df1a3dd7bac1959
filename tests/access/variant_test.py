# SPDX-License-Identifier: Apache-2.0
"""Runs the access matrix with client certificates (the common name is the user), on a lagging
member of three, and against etcd itself, which validates the rules."""

import pytest

import probes
from callers import Caller
from etcd_release import EtcdRelease
from guarded import AUTH, KV, OWN_KV, Guarded
from matrix import Matrix, callers_by_certificate, callers_by_token
from servers import Etcd

WAYS = ("required", "optional", "ignored")


@pytest.fixture(name="start_with_tls")
def _start_with_tls(start_guarded, certificates):
    """Root uses a token, and a certificate that names no user."""
    def start(whether):
        return start_guarded(tls={"certificates": certificates.folder, "certificate": "stranger"},
                             **certificates.settings(whether))
    return start


@pytest.mark.parametrize("whether", WAYS)
def test_enforces_the_rules_for_every_caller(whether, start_with_tls, certificates):
    matrix = Matrix(lambda: start_with_tls(whether),
                    callers_by_certificate(certificates.folder, whether))
    matrix.run(probes.ETCDS + probes.OWN).check()


@pytest.mark.parametrize("whether", WAYS)
def test_cannot_connect_without_a_required_certificate(whether, start_with_tls, certificates):
    guarded = start_with_tls(whether)
    callers = {"plain text": Caller(guarded.tokens["root"])}
    if whether != "ignored":
        callers["another authority"] = Caller(guarded.tokens["root"], certificates.folder,
                                              "foreign")
    if whether == "required":
        callers["no certificate"] = Caller(guarded.tokens["root"], certificates.folder)
    for name, caller in callers.items():
        for answer in (caller.call(guarded.etcd, KV + "Range", {"key": b"a/named"}),
                       caller.call(guarded.own, OWN_KV + "Get", {"key": b"a/named"})):
            assert answer.is_unreachable, f"{name}: {answer}"
        answer = caller.json(guarded.etcd, KV + "Range", {"key": b"a/named"})
        if name == "plain text":
            assert (answer.code, answer.said) == ("400", b"this port requires TLS: use https URLs")
        else:
            assert answer.is_unreachable, f"{name}: {answer}"


def test_lagging_member_enforces_the_rules_for_every_caller(start_members):
    """One user loses a role while the member is away."""
    def renew():
        guarded = start_members()
        away = guarded.nodes[-1]
        away.pause()
        guarded.must(AUTH + "UserRevokeRole", name="spare", role="reads-a")
        away.resume()
        guarded.ask(away)
        return guarded

    def callers(guarded):
        return {**callers_by_token(guarded),
                "who has lost his role": (Caller(guarded.tokens["spare"]), "spare")}

    changes_spare = [probe for probe in probes.ETCDS if "'spare'" in repr(probe.request)]
    Matrix(renew, callers).run([probe for probe in probes.ETCDS + probes.OWN
                                if probe not in changes_spare]).check()


ETCDS_WAYS = {
    r"Auth/AuthStatus .* invalid auth token": "it verifies a token that it does not need",
    r"Election/(Proclaim|Resign) .* is refused, and changes \['leases'\]": "it makes a lease first",
    r"Election/Observe .* is not refused: (ENDED after 0 answers|200$)": "it ends without a word",
}


@pytest.mark.parametrize("has_users", (True, False), ids=("users", "no-users"))
def test_etcd_enforces_the_same_rules(has_users, start_server):
    program = EtcdRelease().etcd

    def renew():
        return Guarded([start_server(Etcd, program=program)], has_users)

    Matrix(renew, callers_by_token).run(probes.ETCDS).check(ETCDS_WAYS)
