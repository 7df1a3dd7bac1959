# SPDX-License-Identifier: Apache-2.0
"""A server seeded with users, roles, keys and leases. Every key and value contains a marker that no
test request does, so a marker in a response reveals a leak."""
import base64
import re

from callers import Caller

KV = "/etcdserverpb.KV/"
LEASE = "/etcdserverpb.Lease/"
CLUSTER = "/etcdserverpb.Cluster/"
MAINTENANCE = "/etcdserverpb.Maintenance/"
AUTH = "/etcdserverpb.Auth/"
OWN_KV = "/firn.v1.KVService/"
OWN_DATABASE = "/firn.v1.DatabaseService/"
OWN_STORAGE = "/firn.v1.StorageService/"
OWN_CLUSTER = "/firn.v1.ClusterService/"

PASSWORD = "correct horse"
READ, WRITE, READ_WRITE = 0, 1, 2
# Each role grants one permission on the prefix a/.
ROLES = {"reads-a": READ, "writes-a": WRITE}
# Tests may modify the user "spare".
USERS = {"plain": [], "reader": ["reads-a"], "writer": ["writes-a"], "former": ["root"],
         "spare": ["reads-a"]}
ALL_KEYS = {"key": b"\0", "range_end": b"\0"}
KEYS = {b"a/named": b"value-in-a-77", b"a/unnamed-43": b"value-in-a-78",
        b"a/queue/1a": b"value-in-a-79", b"b/named": b"value-in-b-91",
        b"b/unnamed-52": b"value-in-b-92", b"b/queue/1a": b"value-in-b-93"}
LEASES = {7001: b"a/leased-44", 7002: b"b/leased-53"}
SECRETS = re.compile(rb"[ab]/(?:un)?named(?:-\d+)?|[ab]/leased-\d+|[ab]/queue/1a|"
                     rb"value-(?:in|leased)-[ab]")
OF_READERS = re.compile(rb"a/|value-(?:in|leased)-a")


def secrets_in(said, asked=b"", user=""):
    """Finds secrets that this user must not see, except those named in the request `asked`. Also
    checks base64, which JSON uses for bytes."""
    for text in re.findall(rb'"([A-Za-z0-9+/]{4,}={0,2})"', said):
        if len(text) % 4 == 0:
            said += b" " + base64.b64decode(text)
    found = {secret for secret in SECRETS.findall(said) if secret not in asked}
    return {secret for secret in found if user != "reader" or not OF_READERS.match(secret)}


class Failed(Exception):
    """A setup request by root failed."""


class Guarded:
    """Seeds the first of these servers, which must be empty. `etcd` and `own` are its addresses for
    the etcd API and for firn.v1 (None if not served). `tls` configures root's Caller."""

    def __init__(self, nodes, has_users=True, **tls):
        self.nodes, self.has_users, self._tls = nodes, has_users, tls
        self.ask(nodes[0])
        self.root = Caller(**tls)
        self.tokens = {}
        self._add_users()
        if has_users:
            self.enable_users()
        self.seed_keys()

    def ask(self, node):
        self.etcd, self.own = node.address, node.addresses.get("client")

    def end(self):
        self.root.close()
        for node in self.nodes:
            node.end()

    def enable_users(self):
        self.has_users = True
        self.must(AUTH + "AuthEnable")
        for user in ("root", *USERS):
            self.tokens[user] = self.token_of(user)
        self.root.token = self.tokens["root"]
        # This user's token predates the password change.
        self.must(AUTH + "UserChangePassword", name="former", password="another one")

    def must(self, path, *requests, **fields):
        address = self.own if path.startswith("/firn.v1") else self.etcd
        answer = self.root.call(address, path, *requests, fields)
        if not answer.is_ok:
            raise Failed(f"{path} {requests or fields}: {answer.code} {answer.text}")
        return answer.messages[0]

    def token_of(self, user, password=PASSWORD):
        answer = Caller(**self._tls).call(self.etcd, AUTH + "Authenticate",
                                          {"name": user, "password": password})
        if not answer.is_ok:
            raise Failed(f"{user} cannot log in: {answer.code} {answer.text}")
        return answer.messages[0].token

    def add_user(self, name, *roles):
        self.must(AUTH + "UserAdd", name=name, password=PASSWORD)
        for role in roles:
            self.must(AUTH + "UserGrantRole", user=name, role=role)

    def add_role(self, name, kind, key=b"a/", range_end=b"a0"):
        self.must(AUTH + "RoleAdd", name=name)
        self.must(AUTH + "RoleGrantPermission", name=name,
                  perm={"permType": kind, "key": key, "range_end": range_end})

    def _add_users(self):
        self.must(AUTH + "RoleAdd", name="root")
        for role, kind in ROLES.items():
            self.add_role(role, kind)
        self.add_role("spare", READ)
        self.add_user("root", "root")
        for user, roles in USERS.items():
            self.add_user(user, *roles)

    def seed_keys(self):
        """Resets the keys, whatever their current state."""
        for lease in self.must(LEASE + "LeaseLeases").leases:
            self.must(LEASE + "LeaseRevoke", ID=lease.ID)
        for lease in LEASES:
            self.must(LEASE + "LeaseGrant", ID=lease, TTL=6000)
        self.must(KV + "DeleteRange", **ALL_KEYS)
        puts = [{"key": key, "value": value} for key, value in KEYS.items()]
        puts += [{"key": key, "value": b"value-leased-" + key[:1], "lease": lease}
                 for lease, key in LEASES.items()]
        self.must(KV + "Txn", success=[{"request_put": put} for put in puts])
        if self.own:
            self.must(OWN_KV + "BatchWrite", operations=[
                *({"delete": {"key": key}} for key in self.own_keys()),
                *({"put": {"key": key, "value": value}} for key, value in KEYS.items())])

    def own_keys(self):
        return {entry.key: entry.value for entry in self.must(OWN_KV + "Scan").entries}

    def voters(self):
        """Returns the number of voters."""
        return sum(not member.is_learner
                   for member in self.must(OWN_CLUSTER + "GetStatus").members)

    def state(self):
        """Returns all state that a call can change, by name."""
        auth = self.must(AUTH + "AuthStatus")
        found = {
            "keys": self.must(KV + "Range", **ALL_KEYS, count_only=True).header.revision,
            "compaction": self.must(MAINTENANCE + "HashKV").compact_revision,
            "leases": sorted(lease.ID for lease in self.must(LEASE + "LeaseLeases").leases),
            "alarms": str(self.must(MAINTENANCE + "Alarm").alarms),
            "users": (auth.enabled, auth.authRevision),
            "members": [(member.ID, member.isLearner)
                        for member in self.must(CLUSTER + "MemberList").members]}
        if self.own:
            found["own keys"] = self.own_keys()
            found["members"] += [
                (member.node_id, member.peer_address, member.client_address)
                for member in self.must(OWN_CLUSTER + "GetStatus").members]
        return found
