# SPDX-License-Identifier: Apache-2.0
"""The call that exchanges a password for a token (docs/reference/protocol.md#authentication)."""
import dataclasses
import typing

import grpc
from google.protobuf.message import Message

from firn.diagnosis import AttemptFailed
from firn.methods import METHODS, Method
from firn.v1 import kv_pb2

# The package has none of etcd's messages, which would collide with those of etcd's own clients.
# KeyValue has the same two fields on the wire: the name and the password in the request, and the
# header and the token in the response.
METHOD = Method("/etcdserverpb.Auth/Authenticate", kv_pb2.KeyValue, kv_pb2.KeyValue)
_NEED_NO_TOKEN = (METHOD.path, METHODS["GetStatus"].path)


@dataclasses.dataclass(frozen=True, eq=False)
class Token:
    """The result of one login. Its text is empty if the cluster has no users."""
    text: str = dataclasses.field(repr=False)


def needs_token(method: Method) -> bool:
    return method.path not in _NEED_NO_TOKEN


def request_for(user: str, password: str) -> Message:
    """os.environ has surrogates for bytes that are not UTF-8."""
    return kv_pb2.KeyValue(key=user.encode(), value=password.encode(errors="surrogateescape"))


def token_in(response: Message) -> Token:
    return Token(typing.cast(kv_pb2.KeyValue, response).value.decode("ascii", "ignore"))


def is_unnecessary(failed: AttemptFailed) -> bool:
    return failed.codes.cause == kv_pb2.CAUSE_USERS_DISABLED


def is_refusal(failed: AttemptFailed) -> bool:
    """etcd's API refuses a user without a password with UNKNOWN, which would be retried."""
    return failed.code is grpc.StatusCode.UNKNOWN
