# SPDX-License-Identifier: Apache-2.0
"""Enables users on a node, and has a client for each."""
from database_client import Client
from program import run

DENIED = "PERMISSION_DENIED"


class Users:
    """The user ann has the role app, which starts without permissions."""

    def __init__(self, db):
        self._node, self._token = db.node, ""
        self.firn("role", "add", "app")
        for user, role in ("root", "root"), ("ann", "app"):
            self.firn("user", "add", user)
            self.firn("user", "grant", user, role)
        self.firn("auth", "enable")
        self.tokens = [self.firn("etcd", "token", "--user", user) for user in ("root", "ann")]
        self._token = self.tokens[0]
        self.root, self.ann = (db.enter_context(Client(db.node, token)) for token in self.tokens)

    def firn(self, *words, **options):
        return run(*words, given="password\n", FIRN_CLIENT_TOKEN=self._token,
                   FIRN_ENDPOINTS=self._node.addresses["client"], **options).stdout.strip()

    def grant(self, words, **options):
        self.firn("role", "grant", "app", *words.split(), **options)
