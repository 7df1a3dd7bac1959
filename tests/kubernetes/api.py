# SPDX-License-Identifier: Apache-2.0
"""A client for the API server of docs/etcd/kubernetes.md, for programs that run in that page's directory."""
import base64
import contextlib
import http.client
import json
import pathlib
import ssl
import time

POLL_SECONDS = 0.5
_TLS = ssl.create_default_context(cafile="certs/ca.pem")
_TOKEN = pathlib.Path("tokens.csv").read_text().split(",")[0]


def call(method, path, body=None):
    """Returns None if the object does not exist, or if another has taken its name."""
    kind = "application/strategic-merge-patch+json" if path.startswith("/api/") else "application/merge-patch+json"
    with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", 6443, context=_TLS)) as server:
        server.request(method, path, body and json.dumps(body), {
            "Authorization": f"Bearer {_TOKEN}",
            "Content-Type": kind if method == "PATCH" else "application/json"})
        response = server.getresponse()
        answer = json.load(response)
    if response.status == 429:  # Such as while the cache of a new kind of object fills.
        time.sleep(int(response.getheader("Retry-After", "1")))
        return call(method, path, body)
    is_replaced = response.status == 422 and "metadata.uid" in answer["message"]
    if response.status in (404, 409) or is_replaced:
        return None
    assert response.status < 300, answer
    return answer


def entries(secret):
    return {name: base64.b64decode(value) for name, value in secret["data"].items()}
