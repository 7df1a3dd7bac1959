# SPDX-License-Identifier: Apache-2.0
"""A wait ends only with a true condition or a failure. Many tests have no other assertion."""
import asyncio
import types
from collections.abc import Callable
from typing import Any

import pytest

from waiting import until, until_async


def until_in_a_loop(holds: Callable[[], Any], *arguments: Any, **options: float) -> Any:
    return asyncio.run(until_async(lambda: asyncio.to_thread(holds), *arguments, **options))


@pytest.mark.parametrize("wait", [until, until_in_a_loop])
def test_returns_the_first_true_result(wait: Callable[..., Any]) -> None:
    results = iter([None, 0, "first", "second"])
    assert wait(lambda: next(results), "a result", interval=0) == "first"


@pytest.mark.parametrize("wait", [until, until_in_a_loop])
def test_a_timeout_names_the_condition_and_shows_the_logs(wait: Callable[..., Any]) -> None:
    server = types.SimpleNamespace(log=lambda: "no quorum")
    with pytest.raises(AssertionError, match="a leader\nno quorum"):
        wait(lambda: False, lambda: "a leader", server, seconds=0)


def test_a_coroutine_does_not_pass_for_a_true_condition() -> None:
    coroutine = asyncio.to_thread(bool)
    with pytest.raises(AssertionError, match="until_async"):
        until(lambda: coroutine, "never")
    coroutine.close()
