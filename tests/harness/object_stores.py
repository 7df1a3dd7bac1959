# SPDX-License-Identifier: Apache-2.0
"""Runs MinIO and SeaweedFS on loopback, each with one bucket, and without update checks or
telemetry. `./dev` installs them for the lanes that need them."""
import json
import os
import pathlib
import shutil
import subprocess

from ports import free_address, free_port
from servers import Server

BUCKET = "bucket"
ACCESS_KEY, SECRET_KEY = "firn-test-key", "firn/test+secret"
CREDENTIALS = {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}


def client_environment():
    """Has the servers' credentials, and none of the developer's AWS settings or proxies."""
    kept = {name: value for name, value in os.environ.items()
            if not name.startswith("AWS_") and not name.lower().endswith("_proxy")}
    return {**kept, **CREDENTIALS, "AWS_CONFIG_FILE": os.devnull,
            "AWS_SHARED_CREDENTIALS_FILE": os.devnull}


class S3Server(Server):
    """A running server. After `kill`, `start` brings it back with its data and its ports."""

    program = ""

    def __init__(self, directory=None):
        super().__init__(directory)
        self.address = free_address()
        self.endpoint = f"http://{self.address}"
        (self.directory / "data").mkdir(parents=True, exist_ok=True)
        self._words, self._environment = self.command()
        try:
            self.start()
        except BaseException:
            self.end()
            raise

    @classmethod
    def missing(cls):
        """Returns the reason to skip a test, if there is one."""
        if shutil.which(cls.program):
            return None
        return f"needs {cls.program} on PATH: ./dev installs it with micromamba"

    def command(self):
        """Returns the arguments and the variables."""
        raise NotImplementedError

    def url(self, prefix=""):
        return f"s3://{BUCKET}/{prefix}".rstrip("/") + f"?endpoint={self.endpoint}"

    def request(self, method, path):
        """Returns the HTTP status of a signed request without a body, or 0."""
        done = subprocess.run(
            ["curl", "-q", "--silent", "--noproxy", "*", "--max-time", "5", "--output", os.devnull,
             "--write-out", "%{http_code}", "--aws-sigv4", "aws:amz:us-east-1:s3",
             "--user", f"{ACCESS_KEY}:{SECRET_KEY}", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD",
             "-H", "content-length: 0", "-X", method, f"{self.endpoint}/{path}"],
            capture_output=True, text=True, check=False)
        return int(done.stdout)

    def start(self):
        self.launch([self.program, *self._words], HOME=str(self.directory), **self._environment)
        self.await_condition(lambda: self.request("PUT", BUCKET) in (200, 409), "the bucket")


class Minio(S3Server):
    program = "minio"

    def command(self):
        return (["server", "--quiet", "--address", self.address, self.directory / "data"],
                {"MINIO_ROOT_USER": ACCESS_KEY, "MINIO_ROOT_PASSWORD": SECRET_KEY,
                 "MINIO_UPDATE": "off", "MINIO_CALLHOME_ENABLE": "off", "MINIO_BROWSER": "off",
                 "MINIO_CI_CD": "on"})  # Lets it use the root file system, and less memory.


class SeaweedFs(S3Server):
    program = "weed"

    def command(self):
        config = self.directory / "s3.json"
        config.write_text(json.dumps({"identities": [{
            "name": "firn", "actions": ["Admin", "Read", "List", "Write"],
            "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}]}]}))
        ports = {"s3.port": int(self.address.split(":")[1])}
        for name in ("master.port", "master.port.grpc", "volume.port", "volume.port.grpc",
                     "filer.port", "filer.port.grpc", "s3.port.grpc"):
            ports[name] = free_port()
        self._ports = ports
        return (["-logtostderr", "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", f"-dir={self.directory}/data",
                 "-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=1024",
                 "-volume.max=100", "-s3", f"-s3.config={config}", "-s3.port.iceberg=0",
                 f"-filer.localSocket={self.directory}/filer.sock",
                 f"-s3.localSocket={self.directory}/s3.sock",
                 *(f"-{name}={port}" for name, port in ports.items())], {})

    def kill(self):
        """Also removes the sockets that no flag can move out of /tmp."""
        super().kill()
        for name, port in self._ports.items():
            if name.endswith(".grpc"):  # Each is named after the service's other port.
                for number in (port, self._ports[name.removesuffix(".grpc")]):
                    pathlib.Path(f"/tmp/seaweedfs-{name.split('.')[0]}-grpc-{number}.sock").unlink(
                        missing_ok=True)


S3_SERVERS = (Minio, SeaweedFs)
