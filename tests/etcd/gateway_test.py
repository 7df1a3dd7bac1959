# SPDX-License-Identifier: Apache-2.0
"""The JSON gateway must respond like etcd's."""
import http.client
import json

import pytest

from servers import ETCD, Etcd, Firn
from waiting import LONG_SECONDS_MAX, until

ALL = '"key":"AA==","range_end":"AA=="'
# Order matters: later requests depend on earlier ones.
REQUESTS = [
    ("kv/put", '{"key":"Zm9v","value":"YmFy"}'),
    ("kv/put", '{"key":"Zm9v","value":"YmF6","prev_kv":true}'),
    ("kv/put", '{"key":"Zm9v","ignore_value":true,"prev_kv":true}'),
    ("kv/put", '{"key":"bm8=","ignore_value":true}'),
    ("kv/put", '{"key":"Zm9v","value":"eA==","ignore_value":true}'),
    ("kv/put", '{"key":"Zm9v","value":"eA==","lease":"99"}'),
    ("kv/put", '{"value":"eA=="}'),
    ("kv/txn", '{"success":[{"request_put":{"key":"YQ==","value":"MQ=="}},{"request_range":'
               '{"key":"YQ=="}},{"requestPut":{"key":"Yg==","value":"Mg=="}},{"request_range":{'
               + ALL + ',"count_only":true}}]}'),
    ("kv/range", "{" + ALL + "}"),
    ("kv/range", "{" + ALL + ',"limit":"2"}'),
    ("kv/range", "{" + ALL + ',"limit":1,"sort_order":"DESCEND","sort_target":"MOD"}'),
    ("kv/range", "{" + ALL + ',"revision":"99"}'),
    ("kv/txn", '{"compare":[{"target":"CREATE","result":"GREATER",' + ALL
               + ',"create_revision":0}],"success":[{"request_txn":{"compare":['
               '{"target":"VERSION","key":"bm8=","version":0}],"success":['
               '{"request_put":{"key":"bm8=","value":"bg=="}}]}}]}'),
    ("lease/grant", '{"TTL":300,"ID":7}'),
    ("lease/grant", '{"TTL":300,"ID":7}'),
    ("lease/grant", '{"TTL":9000000001}'),
    ("kv/put", '{"key":"bDE=","lease":"7"}'),
    ("lease/leases", "{}"),
    ("lease/leases", ""),
    ("kv/range", " "),
    ("kv/lease/leases", "{}"),
    ("lease/keepalive", '{"ID":7}'),
    ("lease/revoke", '{"ID":7}'),
    ("lease/revoke", '{"ID":7}'),
    ("lease/timetolive", '{"ID":7}'),
    ("kv/deleterange", '{"key":"Yg==","prev_kv":true}'),
    ("kv/compaction", '{"revision":"99"}'),
    ("kv/compaction", '{"revision":"3"}'),
    ("cluster/member/remove", '{"ID":99}'),
    ("nothing", "{}"),
]
# Fields that identify the server.
IGNORED = ("cluster_id", "member_id", "raft_term")


def known(value):
    if isinstance(value, list):
        return [known(item) for item in value]
    if isinstance(value, dict):
        return {name: known(item) for name, item in value.items() if name not in IGNORED}
    return value


def post(connection, path, body):
    """Returns the status and the responses, of which a stream may have several."""
    connection.request("POST", path, body)
    response = connection.getresponse()
    text = response.read().decode()
    return response.status, [known(json.loads(line)) for line in text.splitlines()
                             if line.startswith("{")]


@pytest.fixture(name="firn", scope="module")
def _firn():
    with Firn() as firn:
        yield firn


def connect(server):
    return http.client.HTTPConnection(server.address, timeout=30)


def test_responses_match_etcds_gateway(firn):
    if ETCD is None:
        pytest.skip("etcd is not installed: apt-get install etcd-server")
    with Etcd() as etcd:
        connections = [connect(firn), connect(etcd)]
        for method, body in REQUESTS:
            answers = [post(connection, f"/v3/{method}", body) for connection in connections]
            if answers[1][0] == 412:  # Since 3.6, etcd maps FailedPrecondition to 400.
                answers[1] = (400, answers[1][1])
            if method == "nothing":
                answers = [status for status, _ in answers]
            assert answers[0] == answers[1], f"{method} {body}"


def watched(firn, body):
    """Starts a watch and returns its connection and response stream."""
    connection = connect(firn)
    connection.request("POST", "/v3/watch", body)
    return connection, connection.getresponse()


def test_watch_streams_one_response_per_line(firn):
    connection, lines = watched(firn, '{"create_request":{"key":"dw=="}}')
    assert json.loads(lines.readline())["result"]["created"]
    for value in ("MQ==", "Mg=="):
        post(connect(firn), "/v3/kv/put", json.dumps({"key": "dw==", "value": value}))
        assert json.loads(lines.readline())["result"]["events"][0]["kv"]["value"] == value
    connection.close()


def test_serves_version_health_and_metrics(firn):
    for path, expected in (("/version", {"etcdserver": "3.7.4", "etcdcluster": "3.7.0",
                                         "storage": "3.7.0"}),
                           ("/health", {"health": "true", "reason": ""})):
        connection = connect(firn)
        connection.request("GET", path)
        assert json.loads(connection.getresponse().read()) == expected
    connection = connect(firn)
    connection.request("GET", "/metrics")
    assert b"etcd_server_has_leader 1" in connection.getresponse().read()


def test_invalid_json_is_rejected_and_the_connection_stays_open(firn):
    connection = connect(firn)
    for body in ("", "{", '{"nothing":1}', '{"key":"***"}', "[]"):
        status, answers = post(connection, "/v3/kv/put", body)
        assert status == 400 and answers[0]["code"] == 3, body
    assert post(connection, "/v3/kv/put", '{"key":"YQ=="}')[0] == 200


def test_body_of_a_get_is_ignored(firn):
    """Patroni requests the version this way, then reuses the connection."""
    connection = connect(firn)
    connection.request("GET", "/version", "{}")
    assert connection.getresponse().read()
    assert post(connection, "/v3/cluster/member/list", "{}")[0] == 200


def test_body_is_not_parsed_as_a_request(firn):
    """Request smuggling: a read-only proxy would see a single GET here."""
    body = '{"key":"aW5uZXI=","value":"eA=="}'
    inner = ("POST /v3/kv/put HTTP/1.1\r\nHost: x\r\n"
             f"Content-Length: {len(body)}\r\n\r\n{body}").encode()
    connection = connect(firn)
    connection.request("GET", "/version", iter([inner]), encode_chunked=True,
                       headers={"Transfer-Encoding": "chunked"})
    assert connection.getresponse().read()
    assert "kvs" not in post(connection, "/v3/kv/range", '{"key":"aW5uZXI="}')[1][0]


def test_cross_origin_writes_are_rejected(firn):
    connection = connect(firn)
    for headers, status in (({"Origin": "http://evil.example"}, 403), ({"Origin": "null"}, 403),
                            ({"Sec-Fetch-Site": "cross-site"}, 403),
                            ({"Origin": f"http://{firn.address}"}, 200)):
        connection.request("POST", "/v3/kv/put", '{"key":"YQ=="}', headers)
        response = connection.getresponse()
        assert response.status == status, (headers, response.read())
        assert ("another origin" in json.loads(response.read()).get("message", "")) == \
            (status == 403)


def test_missing_body_is_treated_as_empty(firn):
    connection = connect(firn)
    connection.putrequest("POST", "/v3/cluster/member/list")
    connection.endheaders()
    response = connection.getresponse()
    assert response.status == 200 and json.loads(response.read())["members"]
    assert post(connection, "/v3/cluster/member/list", "{}")[0] == 200


def lock(firn, lease):
    connection = connect(firn)
    connection.request("POST", "/v3/lock/lock", json.dumps({"name": "bG9jaw==", "lease": lease}))
    return connection


def test_lock_passes_from_one_waiter_to_the_next(firn):
    for lease in (21, 22, 23):
        post(connect(firn), "/v3/lease/grant", json.dumps({"ID": lease, "TTL": 60}))
    held = json.loads(lock(firn, 21).getresponse().read())["key"]
    second = lock(firn, 22)
    keys = '{"key":"bG9jay8=","range_end":"bG9jazA=","count_only":true}'
    until(lambda: post(connect(firn), "/v3/kv/range", keys)[1][0]["count"] == "2", "a waiter",
          seconds=LONG_SECONDS_MAX)
    post(connect(firn), "/v3/lock/unlock", json.dumps({"key": held}))
    assert json.loads(second.getresponse().read())["key"] != held
    post(connect(firn), "/v3/lease/revoke", '{"ID":22}')
    assert lock(firn, 23).getresponse().status == 200


def test_election_has_one_observable_leader(firn):
    post(connect(firn), "/v3/lease/grant", '{"ID":31,"TTL":60}')
    assert post(connect(firn), "/v3/election/leader", '{"name":"ZQ=="}')[1][0]["message"] == \
        "election: no leader"
    observer = connect(firn)
    observer.request("POST", "/v3/election/observe", '{"name":"ZQ=="}')
    leader = post(connect(firn), "/v3/election/campaign",
                  '{"name":"ZQ==","lease":31,"value":"MQ=="}')[1][0]["leader"]
    lines = observer.getresponse()
    assert json.loads(lines.readline())["result"]["kv"]["value"] == "MQ=="
    assert post(connect(firn), "/v3/election/proclaim",
                json.dumps({"leader": leader, "value": "Mg=="}))[0] == 200
    assert json.loads(lines.readline())["result"]["kv"]["value"] == "Mg=="
    post(connect(firn), "/v3/election/resign", json.dumps({"leader": leader}))
    assert post(connect(firn), "/v3/election/proclaim",
                json.dumps({"leader": leader, "value": "Mw=="}))[1][0]["message"] == \
        "election: not leader"


def test_candidate_waits_even_if_its_lease_id_is_a_prefix_of_the_leaders(firn):
    def campaign(lease):
        post(connect(firn), "/v3/lease/grant", json.dumps({"ID": lease, "TTL": 60}))
        connection = connect(firn)
        connection.request("POST", "/v3/election/campaign",
                           json.dumps({"name": "cA==", "lease": lease}))
        return connection

    holder = json.loads(campaign(0x770).getresponse().read())["leader"]
    waiter = campaign(0x77)
    keys = '{"key":"cC8=","range_end":"cDA=","count_only":true}'
    until(lambda: post(connect(firn), "/v3/kv/range", keys)[1][0]["count"] == "2", "a waiter",
          seconds=LONG_SECONDS_MAX)
    post(connect(firn), "/v3/election/resign", json.dumps({"leader": holder}))
    assert int(json.loads(waiter.getresponse().read())["leader"]["rev"]) > int(holder["rev"])


def test_an_election_in_a_new_store_has_no_leader():
    with Firn() as server:
        connection = http.client.HTTPConnection(server.address, timeout=60)
        connection.request("POST", "/v3/lease/grant", '{"TTL":300}')
        connection.getresponse().read()
        connection.request("POST", "/v3/election/leader", '{"name":"YQ=="}')
        assert json.load(connection.getresponse())["message"] == "election: no leader"
