# SPDX-License-Identifier: Apache-2.0
"""Calls every method as every caller. Reports calls that are wrongly allowed or denied, responses
that leak secrets, and denied calls that change state.

Calls that should be denied run together, since none may change anything. If the state does change,
they are repeated one by one to find the culprit."""
import concurrent.futures
import re
import typing

from callers import Answer, Caller
from guarded import Failed, secrets_in
from methods import RULES

AT_ONCE = 8
CALLERS = ("plain", "reader", "writer", "root")
LOGGED_IN = {*CALLERS, "spare"}


class Cell(typing.NamedTuple):
    probe: typing.Any
    wire: str  # "grpc", "json"
    caller: str
    user: str  # The user that the caller should authenticate as; empty if none.

    def __str__(self):
        return f"{self.probe.path} {self.probe.what} ({self.wire}) as {self.caller}"


class Matrix:
    """`renew` creates a Guarded, and is called again after a destructive call. `callers` maps each
    label to a Caller and its user name."""

    def __init__(self, renew, callers):
        self._renew, self._callers_of = renew, callers
        self.faults = []
        self.cells_count = 0
        self.guarded, self._callers = None, {}
        self._begin()

    def _begin(self):
        for caller, _ in self._callers.values():
            caller.close()
        if self.guarded:
            self.guarded.end()
        self.guarded = self._renew()
        self._callers = self._callers_of(self.guarded)
        self._state = self.guarded.state()

    def run(self, probes):
        for probe in probes:
            cells = [Cell(probe, wire, name, user) for wire in probe.wires
                     for name, (_, user) in self._callers.items()]
            self.cells_count += len(cells)
            self._refused([cell for cell in cells if not self._is_allowed(cell)])
            for cell in cells:
                if self._is_allowed(cell):
                    self._permitted(cell)
        return self

    def check(self, expected=()):
        """Fails on any finding that matches no regular expression in `expected`."""
        faults = [fault for fault in self.faults
                  if not any(re.search(pattern, fault) for pattern in expected)]
        print(f"{self.cells_count} combinations, {len(faults)} faults")
        assert self.cells_count and not faults, "\n".join(faults)

    def _is_allowed(self, cell):
        if not self.guarded.has_users or cell.user == "root":
            return True
        if cell.probe.is_only_for_root:
            return False
        return {"everybody": True, "users": cell.user in LOGGED_IN,
                "by request": cell.user in cell.probe.users}.get(RULES[cell.probe.path], False)

    def _ask(self, cell, requests):
        caller = self._callers[cell.caller][0]
        address = self.guarded.etcd if cell.probe.method.is_etcds else self.guarded.own
        answer = (caller.call if cell.wire == "grpc" else caller.json)(
            address, cell.probe.path, *requests)
        if cell.user != "root" and self.guarded.has_users:
            told = secrets_in(answer.said, repr(requests).encode(), cell.user)
            if told:
                self.faults.append(f"{cell} is told {sorted(told)}")
        return answer

    def _refused(self, cells):
        if not cells:
            return
        requests = cells[0].probe.requests(self.guarded)
        with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
            answers = list(pool.map(lambda cell: self._ask(cell, requests), cells))
        let_in = [f"{cell} is not refused: {_short(answer)}"
                  for cell, answer in zip(cells, answers) if not answer.is_refusal]
        self.faults += let_in
        if self._changed():
            for cell in cells if not let_in else ():
                self._begin()
                self._ask(cell, cell.probe.requests(self.guarded))
                changed = self._changed()
                if changed:
                    self.faults.append(f"{cell} is refused, and changes {changed}")
            self._begin()

    def _permitted(self, cell):
        answer = self._ask(cell, cell.probe.requests(self.guarded))
        if answer.is_refusal or answer.is_unreachable:
            self.faults.append(f"{cell} is refused: {_short(answer)}")
        elif not answer.is_ok and cell.user in cell.probe.users:
            self.faults.append(f"{cell} fails: {_short(answer)}")
        try:
            if cell.probe.undo:
                cell.probe.undo(self.guarded)
            changed = self._changed()
            if "members" in changed or changed and not cell.probe.undo:
                self._begin()
            elif changed:
                self.guarded.seed_keys()
                self._state = self.guarded.state()
        except Failed:  # Root lost access, or the server is down.
            self._begin()

    def _changed(self):
        state = self.guarded.state()
        return sorted(name for name in state if state[name] != self._state[name])


def _short(answer: Answer):
    return f"{answer.code} {answer.text}"[:200].strip()


def _tampered(token):
    """Corrupts the middle of a token's signature."""
    return token[:-9] + ("0" if token[-9] != "0" else "1") + token[-8:]


def callers_by_token(guarded):
    """Returns the callers that use tokens, each with its user."""
    callers = {"nobody": (Caller(), "")}
    if guarded.has_users:
        callers["an altered token of root"] = (Caller(_tampered(guarded.tokens["root"])), "")
        callers["a token of the password before"] = (Caller(guarded.tokens["former"]), "")
        for user in CALLERS:
            callers[user] = (Caller(guarded.tokens[user]), user)
    return callers


def callers_by_certificate(folder, whether):
    """Like callers_by_token, for a server whose client certificate mode is `whether`."""
    def callers(guarded):
        def caller(certificate="", token=""):
            return Caller(token, folder, certificate)

        counts = whether != "ignored"
        tokens = guarded.tokens
        found = {
            "a certificate of a stranger": (caller("stranger"), "stranger" if counts else ""),
            "a certificate without a name": (caller("nameless"), ""),
            "a stranger with a token of reader": (caller("stranger", tokens["reader"]), "reader"),
            "root with an altered token": (caller("root", _tampered(tokens["root"])), "")}
        if whether != "required":
            found["no certificate"] = (caller(), "")
        for user in CALLERS:
            found[f"a certificate of {user}"] = (caller(user), user if counts else "")
        return found
    return callers
