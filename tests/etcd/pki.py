# SPDX-License-Identifier: Apache-2.0
"""Certificates as etcd's operators have them: they name hosts, and nothing about Firn."""
import pathlib
import subprocess

EC_KEY = "ec -pkeyopt ec_paramgen_curve:P-256"


def issue(folder: pathlib.Path, name: str, hosts: str, key: str = EC_KEY) -> pathlib.Path:
    """Writes NAME.pem and NAME.key, signed by the folder's CA. Returns their stem."""
    def request(stem: str, kind: str, more: str) -> None:
        subprocess.run(f"openssl req -config /dev/null -x509 -newkey {kind} -nodes -days 2 "
                       f"-subj /CN={stem} -keyout {stem}.key -out {stem}.pem {more}".split(),
                       cwd=folder, check=True, capture_output=True)

    if not (folder / "ca.pem").exists():
        request("ca", EC_KEY, "-addext basicConstraints=critical,CA:TRUE")
    request(name, key, f"-CA ca.pem -CAkey ca.key -addext subjectAltName={hosts} "
            "-addext extendedKeyUsage=serverAuth,clientAuth")
    return folder / name


def file_flags(stem: pathlib.Path, prefix: str = "") -> dict[str, str]:
    return {f"{prefix}cert-file": f"{stem}.pem", f"{prefix}key-file": f"{stem}.key",
            f"{prefix}trusted-ca-file": str(stem.parent / "ca.pem")}


def as_arguments(flags: dict[str, str]) -> list[str]:
    return [f"--{name}={value}" for name, value in flags.items()]
