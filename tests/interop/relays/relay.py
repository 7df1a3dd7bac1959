# SPDX-License-Identifier: Apache-2.0
"""The relay for grpcio; see ../interop_test.py."""
import itertools
import pathlib
import sys

import grpc

if len(sys.argv) > 2:
    credentials = grpc.ssl_channel_credentials(pathlib.Path(sys.argv[2]).read_bytes())
    channel = grpc.secure_channel(sys.argv[1], credentials, compression=grpc.Compression.Gzip)
else:
    channel = grpc.insecure_channel(sys.argv[1])
for path, count, request in map(str.split, sys.stdin):
    call = channel.unary_stream(path)(bytes.fromhex(request[1:]), timeout=60)
    try:
        for response in itertools.islice(call, int(count)):
            print("x" + response.hex())
        call.cancel()
        print(0, flush=True)
    except grpc.RpcError:
        reason = dict(call.trailing_metadata()).get("firn-reason", "")
        print(call.code().value[0], reason, flush=True)
