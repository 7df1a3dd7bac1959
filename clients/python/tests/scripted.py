# SPDX-License-Identifier: Apache-2.0
"""Test doubles for the client: nodes with scripted responses, and a clock that skips every wait."""
import copy

import grpc

from firn.caller import World
from firn.diagnosis import AttemptFailed, Reason


def fails_because(reason, leader="", retry_after=0.0):
    return AttemptFailed(grpc.StatusCode.UNAVAILABLE, "as scripted", reason, leader, retry_after)


def fails_with(code):
    return AttemptFailed(code, "as scripted")


NO_LEADER = fails_because(Reason.NO_LEADER)
LOST = fails_with(grpc.StatusCode.UNAVAILABLE)
NOT_SENT = AttemptFailed(grpc.StatusCode.UNAVAILABLE, "as scripted", was_sent=False)


class ScriptedWorld(World):
    """Returns the scripted responses in order, then NO_LEADER."""

    def __init__(self, *script):
        super().__init__(transport=self, clock=lambda: self.now, sleep=self._sleep,
                         random=lambda: 0.5)
        self.script = list(script)
        self.now = 0.0
        self.sent = []  # (endpoint, request, timeout, may_forward)
        self.waits = []

    async def _sleep(self, seconds):
        self.waits.append(seconds)
        self.now += seconds

    async def send(self, endpoint, _method, request, *, timeout, may_forward):
        self.sent.append((endpoint, copy.deepcopy(request), timeout, may_forward))
        answer = self.script.pop(0) if self.script else NO_LEADER
        if isinstance(answer, Exception):
            raise answer
        return answer

    async def stream(self, endpoint, method, request, *, timeout):
        """The script has a list of responses, which may end with a failure."""
        for answer in await self.send(endpoint, method, request, timeout=timeout, may_forward=False):
            if isinstance(answer, Exception):
                raise answer
            yield answer

    async def close(self):
        pass

    @property
    def asked(self):
        return [endpoint for endpoint, *_ in self.sent]

    def request(self, index):
        return self.sent[index][1]
