# SPDX-License-Identifier: Apache-2.0
"""Certificates as etcd's operators have them: they name hosts, and nothing about Firn."""
import pathlib
import subprocess

EC_KEY = "ec -pkeyopt ec_paramgen_curve:P-256"


def issue(folder: pathlib.Path, name: str, hosts: str, key: str = EC_KEY,
          usages: str = "serverAuth,clientAuth") -> pathlib.Path:
    """Writes NAME.pem and NAME.key, signed by the folder's CA. Returns their stem."""
    def request(stem: str, kind: str, more: str) -> None:
        subprocess.run(f"openssl req -config /dev/null -x509 -newkey {kind} -nodes -days 2 "
                       f"-subj /CN={stem} -keyout {stem}.key -out {stem}.pem {more}".split(),
                       cwd=folder, check=True, capture_output=True)

    if not (folder / "ca.pem").exists():
        request("ca", EC_KEY, "-addext basicConstraints=critical,CA:TRUE")
    request(name, key, f"-CA ca.pem -CAkey ca.key -addext subjectAltName={hosts} "
            f"-addext extendedKeyUsage={usages}")
    return folder / name


def revoke(folder: pathlib.Path, *names: str) -> None:
    """Adds the certificates to the folder's list `crl`, which it creates or replaces atomically."""
    (folder / "index").touch()
    (folder / "conf").write_text("[ca]\ndefault_ca=ca\ndatabase=index\ndefault_md=sha256\n")
    for action in (*(f"-revoke {name}.pem" for name in names), "-gencrl -crldays 1 -out crl.new"):
        subprocess.run(f"openssl ca -config conf -cert ca.pem -keyfile ca.key {action}".split(),
                       cwd=folder, check=True)
    (folder / "crl.new").replace(folder / "crl")


def certificate(folder: pathlib.Path, host: str) -> dict[str, object]:
    """Issues a peer certificate that names only a host, as kubeadm does."""
    def request(name: str, *words: str) -> None:
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}", "-keyout",
                        f"{name}.key", "-out", f"{name}.pem", *words],
                       cwd=folder, check=True, capture_output=True)
    if not (folder / "ca.pem").exists():
        request("ca")
    request(host, "-CA", "ca.pem", "-CAkey", "ca.key", "-addext", f"subjectAltName={host}")
    return {"peer_tls_certificate": folder / f"{host}.pem", "peer_tls_key": folder / f"{host}.key",
            "peer_tls_ca": folder / "ca.pem"}


def file_flags(stem: pathlib.Path, prefix: str = "") -> dict[str, str]:
    return {f"{prefix}cert-file": f"{stem}.pem", f"{prefix}key-file": f"{stem}.key",
            f"{prefix}trusted-ca-file": str(stem.parent / "ca.pem")}


def as_arguments(flags: dict[str, str]) -> list[str]:
    return [f"--{name}={value}" for name, value in flags.items()]
