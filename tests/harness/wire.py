# SPDX-License-Identifier: Apache-2.0
"""A gRPC client for the etcd API that represents messages as dictionaries."""
import grpc
from google.protobuf import json_format

from etcd import rpc_pb2

_TYPES = {
    "Maintenance/Defragment": "Defragment",
    "KV/Range": "Range", "KV/Put": "Put", "KV/DeleteRange": "DeleteRange", "KV/Txn": "Txn",
    "KV/Compact": "Compaction", "Lease/LeaseGrant": "LeaseGrant",
    "Lease/LeaseRevoke": "LeaseRevoke", "Lease/LeaseTimeToLive": "LeaseTimeToLive",
    "Lease/LeaseLeases": "LeaseLeases", "Watch/Watch": "Watch",
    "Lease/LeaseKeepAlive": "LeaseKeepAlive", "Maintenance/Status": "Status",
    "Maintenance/HashKV": "HashKV", "Cluster/MemberList": "MemberList",
    "Maintenance/Snapshot": "Snapshot",
}


def message_of(name, fields):
    """Builds a message from possibly nested fields, such as {"key": b"a", "limit": 1}."""
    return fill(getattr(rpc_pb2, name)(), fields)


def fill(message, fields):
    """Sets the fields and returns the message."""
    for name, value in fields.items():
        if isinstance(value, dict):
            getattr(message, name).SetInParent()
            fill(getattr(message, name), value)
        elif isinstance(value, list):
            repeated = getattr(message, name)
            for item in value:
                if isinstance(item, dict):
                    fill(repeated.add(), item)
                else:
                    repeated.append(item)
        else:
            setattr(message, name, value)
    return message


def as_dictionary(message):
    return json_format.MessageToDict(message, preserving_proto_field_name=True)


class Wire:
    """A connection."""

    def __init__(self, address):
        self._channel = grpc.insecure_channel(address, options=[
            ("grpc.max_receive_message_length", -1), ("grpc.use_local_subchannel_pool", 1)])
        self._methods = {}

    def __enter__(self):
        return self

    def close(self):
        self._channel.close()

    def __exit__(self, *_):
        self.close()

    def call(self, method, fields, timeout=30):
        """Returns the response as a dictionary. Raises grpc.RpcError."""
        if method not in self._methods:
            self._methods[method] = self._channel.unary_unary(
                f"/etcdserverpb.{method}", request_serializer=lambda message:
                message.SerializeToString(),
                response_deserializer=getattr(rpc_pb2, _TYPES[method] + "Response").FromString)
        request = message_of(_TYPES[method] + "Request", fields)
        return as_dictionary(self._methods[method](request, timeout=timeout))

    def stream(self, method, requests, timeout=30):
        """Yields responses as dictionaries as they arrive."""
        responses = self._channel.stream_stream(
            f"/etcdserverpb.{method}",
            request_serializer=lambda fields:
            message_of(_TYPES[method] + "Request", fields).SerializeToString(),
            response_deserializer=getattr(rpc_pb2, _TYPES[method] + "Response").FromString)(
                requests, timeout=timeout)
        for response in responses:
            yield as_dictionary(response)
