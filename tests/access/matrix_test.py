# SPDX-License-Identifier: Apache-2.0
"""Tests authorization for every method of every service and every kind of caller."""
import pytest

import probes
from callers import Caller
from matrix import Matrix, callers_by_token
from methods import METHODS, RULES


def test_each_method_has_a_rule_and_a_probe():
    asked = {probe.path for probe in probes.ETCDS + probes.OWN}
    assert set(METHODS) == asked
    assert set(METHODS) <= set(RULES)


def test_rules_without_a_method_match_nothing_that_is_served(start_node):
    node = start_node()
    for path in set(RULES) - set(METHODS):
        for address in (node.address, node.addresses["client"]):
            assert Caller().call_raw(address, path, b"").code == "UNIMPLEMENTED", path


@pytest.mark.parametrize("has_users", (True, False), ids=("users", "no-users"))
def test_enforces_the_rules_for_every_caller(has_users, start_guarded):
    matrix = Matrix(lambda: start_guarded(has_users=has_users), callers_by_token)
    matrix.run(probes.ETCDS + probes.OWN).check()
