# SPDX-License-Identifier: Apache-2.0
"""Names, arguments and keys reach a terminal only in escaped form."""
import json
import tomllib

from callers import Caller
from guarded import OWN_KV, Guarded
from program import run
from servers import Firn

NAME = "ann\x1b[2J\x9b\u202e"


def is_harmless(text):
    return "ann" in text and text.replace("\n", "").isprintable()


def test_a_user_name():
    with Firn(tick="10ms") as node:
        guarded = Guarded([node])
        guarded.add_user(NAME)
        refusal = Caller(guarded.token_of(NAME)).call(guarded.own, OWN_KV + "Get", {"key": b"k"})
        assert is_harmless(refusal.text)
        for words in (("grant", NAME, "reads-a"), ("list", "--json")):
            assert is_harmless(run("user", *words, "--endpoints", guarded.own,
                                   FIRN_CLIENT_TOKEN=guarded.root.token).stdout)


def test_a_setting():
    shown = run("config", "show", "--data", f'/{NAME}"\\').stdout
    assert is_harmless(shown) and tomllib.loads(shown)["data"] == f'/{NAME}"\\'
    assert is_harmless(run("config", "show", "--memory", NAME, exit_code=2).stderr)


def test_a_dump(tmp_path):
    row = {"key": NAME, "value": "é" + NAME}
    run("load", "-", "--data", tmp_path / "db", given=json.dumps(row))
    dumped = run("dump", "--data", tmp_path / "db").stdout
    assert is_harmless(dumped) and json.loads(dumped) == row
