# SPDX-License-Identifier: Apache-2.0
"""Tests who sees the names of keys on the status port."""
import json

import pytest

from callers import Caller
from guarded import AUTH, KEYS, OWN_KV, OWN_STORAGE, secrets_in
from servers import ANY_PORT
from waiting import until

PAGE = "/api/v1/keys"
OTHER_PAGES = ("/", "/metrics", "/api/v1/status?charts=true", "/api/v1/cluster", "/page/figures.json")


def fill_tables(guarded):
    """Gives both prefixes much of the space, and a table that begins in one and ends in the other."""
    guarded.must(OWN_STORAGE + "FlushMemTable")
    guarded.must(OWN_KV + "BatchWrite", operations=[
        {"put": {"key": key + b"-%d" % number, "value": bytes(range(200))}}
        for key in KEYS for number in range(100)])
    guarded.must(OWN_STORAGE + "FlushMemTable")


def view(caller, guarded, **headers):
    """Returns the page, and the first letters of the keys and prefixes in it."""
    answer = caller.http(guarded.nodes[0].addresses["http"], "GET", PAGE, headers=headers)
    assert answer.is_ok, answer
    page = json.loads(answer.said)
    prefixes = [each for area in page["space"]["areas"] for each in area["prefixes"]]
    assert page["space"]["areas"][0]["bytes"] > 0 and all(each["bytes"] > 0 for each in prefixes)
    keys = [span[end]["key"] for level in page["levels"] for span in level["spans"]
            for end in ("first", "last")]
    letters = [{name[0] for name in names if name}
               for names in (keys, [each["prefix"] for each in prefixes])]
    assert letters[0] == letters[1], page
    return page, "".join(sorted(letters[0]))


def test_token_shows_what_its_roles_allow(start_guarded):
    guarded = start_guarded(auto_compaction="false")
    fill_tables(guarded)
    assert view(Caller(), guarded)[0]["space"]["areas"][0]["prefixes"]
    seen = {user: view(Caller(token), guarded)[1]
            for user, token in {**guarded.tokens, "nobody": "", "forger": "root.1.00"}.items()}
    assert seen == {"root": "ab", "reader": "a", "spare": "a", "writer": "", "plain": "",
                    "former": "", "nobody": "", "forger": ""}
    assert "invalid_token" in guarded.nodes[0].log()
    address = guarded.nodes[0].addresses["http"]
    for path in (*OTHER_PAGES, PAGE, f"{PAGE}?token={guarded.tokens['root']}"):
        answer = Caller().http(address, "GET", path)
        assert answer.is_ok and not secrets_in(answer.said), path
    guarded.must(AUTH + "UserRevokeRole", name="reader", role="reads-a")
    assert view(Caller(guarded.tokens["reader"]), guarded)[1] == ""


def test_without_users_only_a_foreign_host_name_hides_keys(start_guarded):
    guarded = start_guarded(has_users=False, auto_compaction="false")
    fill_tables(guarded)
    assert view(Caller(), guarded)[1] == "ab"
    assert view(Caller(), guarded, Host="elsewhere.example")[1] == ""


@pytest.mark.parametrize("has_users", (True, False))
def test_certificate_shows_keys_over_https(has_users, start_guarded, certificates):
    guarded = start_guarded(has_users, {"certificates": certificates.folder, "certificate": "root"},
                            auto_compaction="false", http_listen=f"https://{ANY_PORT}",
                            **certificates.settings("required"))
    fill_tables(guarded)
    seen = [view(Caller(certificates=certificates.folder, certificate=name), guarded)[1]
            for name in ("root", "reader", "stranger", "")]
    assert seen == (["ab", "a", "", ""] if has_users else ["ab", "ab", "ab", ""])
    address = guarded.nodes[0].addresses["http"]
    assert Caller(certificates=certificates.folder).http(address, "GET", "/readyz").is_ok
    assert not Caller(certificates=certificates.folder, certificate="foreign").http(
        address, "GET", PAGE).is_ok


def test_plain_page_hides_keys_that_certificates_protect(start_guarded, certificates):
    guarded = start_guarded(False, {"certificates": certificates.folder, "certificate": "root"},
                            auto_compaction="false", **certificates.settings("required"))
    fill_tables(guarded)
    page, seen = view(Caller(), guarded)
    assert seen == "" and "https" in page["viewer"]["obstacle"]


def test_members_survey_each_other_over_peer_tls(start_node, certificates):
    first = start_node(**certificates.peer_settings())
    second = start_node(join=first.addresses["client"], **certificates.peer_settings())

    def links():
        page = json.loads(Caller().http(second.addresses["http"], "GET", "/api/v1/cluster").said)
        return [member["url"] for member in page["members"] if member["lag"] is not None]

    until(lambda: links() == [f"http://{node.addresses['http']}/" for node in (first, second)],
          "both members", second)
