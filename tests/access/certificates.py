# SPDX-License-Identifier: Apache-2.0
"""Named client certificates, in addition to those from `firn cert dev`."""
import subprocess

from program import run

CURVE = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")
NAMES = ("plain", "reader", "writer", "root", "stranger")


class Certificates:
    """A folder with ca.pem, node-1.pem and a client certificate NAME.pem for each of NAMES, each
    with its .key. `nameless` has no common name; `foreign` names root but is from another CA."""

    def __init__(self, folder):
        self.folder = folder
        run("cert", "dev", "--directory", folder, "--nodes", "1")
        (folder / "client.ext").write_text("extendedKeyUsage=clientAuth\n")
        self._run("req", "-x509", *CURVE, "-keyout", "other-ca.key", "-out", "other-ca.pem",
                  "-subj", "/CN=another authority")
        for name in NAMES:
            self._issue(name, f"/CN={name}")
        self._issue("nameless", "/O=somebody")
        self._issue("foreign", "/CN=root", "other-ca")

    def _run(self, *words):
        subprocess.run(["openssl", *words], cwd=self.folder, check=True, capture_output=True)

    def _issue(self, stem, subject, authority="ca"):
        self._run("req", *CURVE, "-keyout", f"{stem}.key", "-out", f"{stem}.csr", "-subj", subject)
        self._run("x509", "-req", "-in", f"{stem}.csr", "-CA", f"{authority}.pem", "-CAkey",
                  f"{authority}.key", "-CAcreateserial", "-extfile", "client.ext",
                  "-out", f"{stem}.pem")

    def settings(self, whether):
        """Node settings that make client certificates required, optional or ignored."""
        return {"tls_certificate": self.folder / "node-1.pem",
                "tls_key": self.folder / "node-1.key", "tls_client_ca": self.folder / "ca.pem",
                "tls_ca": self.folder / "ca.pem", "tls_client_certificates": whether}

    def peer_settings(self):
        """Node settings that authenticate peers by certificate."""
        return {"peer_tls_certificate": self.folder / "node-1.pem",
                "peer_tls_key": self.folder / "node-1.key",
                "peer_tls_ca": self.folder / "ca.pem"}
