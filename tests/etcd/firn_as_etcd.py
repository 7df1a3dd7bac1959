#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Replaces the `etcd` binary in test suites: translates etcd's flags, starts Firn, and prints
etcd's readiness messages. FIRN_PROGRAM is the path to Firn."""
import http.client
import json
import os
import pathlib
import ssl
import subprocess
import sys
import time
import urllib.error
import urllib.parse
import urllib.request

# Offset from the peer port to Firn's native port, which the suites do not configure.
OWN_PORT = 20000


def address(url):
    return urllib.parse.urlparse(url.strip()).netloc


def own_address(peer_url):
    host, port = address(peer_url).rsplit(":", 1)
    return f"{host}:{int(port) + OWN_PORT}"


def flags(words):
    """Parses --name value, --name=value and --name."""
    found = {}
    while words:
        name, equals, value = words.pop(0).lstrip("-").partition("=")
        if not equals and words and not words[0].startswith("--"):
            value = words.pop(0)
        found[name] = value
    return found


def arguments(given):
    name = given.get("name", "default")
    peer_url = given.get("listen-peer-urls", "http://127.0.0.1:2380").split(",")[0]
    client_url = given.get("listen-client-urls", "http://127.0.0.1:2379").split(",")[0]
    members = dict(member.split("=", 1)
                   for member in given.get("initial-cluster", f"{name}={peer_url}").split(","))
    data = pathlib.Path(given.get("data-dir") or f"{name}.etcd")
    data.mkdir(parents=True, exist_ok=True)
    settings = {"data": data / "firn", "ready-file": data / "ready",
                "listen": own_address(peer_url), "peer-listen": address(peer_url),
                "http-listen": "", "etcd-listen": address(client_url), "memory": "64MiB"}
    if len(members) > 1:
        settings["join"] = ",".join(own_address(url) for url in members.values())
    if "auto-tls" in given:
        subprocess.run([os.environ["FIRN_PROGRAM"], "cert", "dev", "--directory", data / "certs",
                        "--nodes", "1"], check=True, stdout=subprocess.DEVNULL)
        given = {**given, "cert-file": data / "certs/node-1.pem",
                 "key-file": data / "certs/node-1.key",
                 "trusted-ca-file": data / "certs/ca.pem"}
    if client_url.startswith("https"):
        settings["tls-certificate"] = given["cert-file"]
        settings["tls-key"] = given["key-file"]
        if given.get("trusted-ca-file"):
            settings["tls-client-ca"] = given["trusted-ca-file"]
            settings["tls-ca"] = given["trusted-ca-file"]
        if "client-cert-auth" in given and given["client-cert-auth"] != "false":
            settings["tls-client-certificates"] = "required"
    return settings, client_url, len(members)


def has_voters(client_url, settings, count):
    """Whether the cluster has at least `count` voters."""
    context = None
    if client_url.startswith("https"):
        context = ssl._create_unverified_context()
        context.load_cert_chain(settings["tls-certificate"], settings["tls-key"])
    request = urllib.request.Request(f"{client_url}/v3/cluster/member/list", data=b"{}")
    try:
        with urllib.request.urlopen(request, timeout=1, context=context) as answer:
            members = json.load(answer)["members"]
    except urllib.error.HTTPError as refused:
        # Suites enable auth only after all members have joined.
        return b"user name is empty" in refused.read()
    except (OSError, http.client.HTTPException):
        return False
    return sum(not member.get("isLearner") for member in members) >= count


def main():
    given = flags(sys.argv[1:])
    if "version" in given:
        print("etcd Version: 3.6.14")
        return 0
    settings, client_url, members = arguments(given)
    settings["ready-file"].unlink(missing_ok=True)
    words = [word for name, value in settings.items() for word in (f"--{name}", str(value))]
    environment = {name: value for name, value in os.environ.items()
                   if not name.startswith("FIRN_")}
    # This process becomes the server: suites stop, pause and kill it by PID.
    server = os.getpid()
    if os.fork() > 0:
        os.execve(os.environ["FIRN_PROGRAM"], ["firn", "serve", *words], environment)
    while os.getppid() == server and not (settings["ready-file"].exists() and
                                          has_voters(client_url, settings, members)):
        time.sleep(0.02)
    print("published\nready to serve client requests\nenabled capabilities for version 3.4",
          flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
