# SPDX-License-Identifier: Apache-2.0
"""Generates nodes and applications that differ from each other, as those of many teams do."""
import base64
import json
import random
import uuid
from typing import Any

Object = dict[str, Any]

NOUNS = """account address alert analytics asset audit auth badge balance basket billing booking
    budget campaign carrier catalog channel chat checkout claim comment consent content contract
    coupon courier credit currency customer dashboard delivery device discount dispatch document
    email event export feed fleet forecast fraud gift identity image import insight inventory
    invoice journal label ledger licence listing locale location loyalty media member merchant
    message metric notice offer order parcel partner payment payout payroll permit plan policy price
    product profile quota quote ranking rating receipt refund region report review reward risk route
    sales schedule search seller session shipment signup stock store supplier survey tariff tax
    tenant ticket token tracking transfer upload usage user vendor video voucher wallet""".split()
ROLES = """api worker gateway frontend consumer indexer scheduler proxy exporter importer backend
    processor notifier resolver cache store sync router collector web""".split()
SETTINGS = """timeout_ms max_retries pool_size batch_size enabled url host topic bucket ttl_seconds
    rate_limit client_id queue log_level endpoint concurrency secret_path interval mode""".split()
RUNTIMES: tuple[list[str], ...] = (
    ["java", "-XX:MaxRAMPercentage=75", "-XX:+UseG1GC", "-jar", "/opt/{}/application.jar"],
    ["gunicorn", "--workers=4", "--worker-class=uvicorn.workers.UvicornWorker", "{}.main:app"],
    ["node", "--max-old-space-size=1536", "--enable-source-maps", "/srv/{}/dist/server.js"],
    ["/usr/local/bin/{}", "serve", "--config=/etc/config/settings", "--log-format=json"],
    ["bundle", "exec", "puma", "-C", "/home/{}/config/puma.rb"],
    ["dotnet", "/app/{}.Host.dll"], [], [])
SIDECARS = "envoy fluent-bit otel-collector pgbouncer oauth2-proxy statsd-exporter nginx".split()
NODE_CONDITIONS = {"MemoryPressure": "KubeletHasSufficientMemory", "Ready": "KubeletReady",
                   "DiskPressure": "KubeletHasNoDiskPressure",
                   "PIDPressure": "KubeletHasSufficientPID"}
REGISTRY = "registry.example.com"


class Manifests(random.Random):
    """Equal seeds give equal objects."""

    def hex(self, digits: int) -> str:
        return self.randbytes(digits // 2).hex()

    def uuid(self) -> str:
        return str(uuid.UUID(bytes=self.randbytes(16), version=4))

    def version(self) -> str:
        return f"{self.randrange(4)}.{self.randrange(40)}.{self.randrange(12)}"

    def image(self, name: str) -> str:
        return f"{REGISTRY}/{name}:{self.choice([self.version(), 'main-' + self.hex(8)])}"

    def some(self, percent: int, fields: Object) -> Object:
        """Keeps each field with the given probability."""
        return {name: value for name, value in fields.items() if self.randrange(100) < percent}

    def settings(self, count: int, separator: str) -> dict[str, str]:
        def value(name: str) -> str:
            noun, role = self.choice(NOUNS), self.choice(ROLES)
            if name.endswith(("url", "host", "endpoint")):
                return f"http://{noun}-{role}.{self.choice(NOUNS)}.svc:{self.randrange(3000, 9999)}"
            if name.endswith(("topic", "bucket", "queue", "path")):
                return f"{noun}/{self.choice(NOUNS)}-{role}/v{self.randrange(1, 5)}"
            if name.endswith(("enabled", "level", "mode")):
                return self.choice(["true", "false", "info", "warn", "strict", "auto"])
            if name.endswith("id"):
                return self.uuid()
            return str(self.randrange(1, 60) * 10 ** self.randrange(4))

        names = (self.choice(NOUNS) + separator + self.choice(SETTINGS) for _ in range(count))
        return {name: value(name) for name in names}

    def node(self, number: int) -> Object:
        address = f"10.{number % 3}.{number // 200}.{10 + number % 200}"
        name, cpus = f"node-{self.hex(8)}", self.choice([16, 32, 48, 64])
        capacity = {"cpu": str(cpus), "memory": f"{cpus * 4_000_000 + self.randrange(99_999)}Ki",
                    "ephemeral-storage": f"{self.choice([100, 200, 500])}Gi", "pods": "110"}
        images = [f"{self.choice(NOUNS)}/{self.choice(ROLES)}" for _ in range(self.randint(5, 40))]
        return {
            "metadata": {"name": name, "labels": {
                "kubernetes.io/hostname": name, "kubernetes.io/os": "linux",
                "kubernetes.io/arch": "amd64", "node.kubernetes.io/instance-type": f"std-{cpus}",
                "topology.kubernetes.io/zone": f"west-1{'abc'[number % 3]}"}},
            "spec": {"providerID": f"cloud:///west-1/i-{self.hex(16)}"},
            "status": {
                "capacity": capacity, "allocatable": capacity,
                "addresses": [{"type": "InternalIP", "address": address},
                              {"type": "Hostname", "address": name}],
                "conditions": [{"type": kind, "status": str(kind == "Ready"), "reason": reason}
                               for kind, reason in NODE_CONDITIONS.items()],
                "nodeInfo": {"machineID": self.hex(32), "systemUUID": self.uuid(),
                             "bootID": self.uuid(), "kernelVersion": f"6.1.{self.randrange(150)}",
                             "containerRuntimeVersion": "containerd://2.1.4",
                             "kubeletVersion": "v1.34.3", "operatingSystem": "linux"},
                "images": [{"names": [f"{REGISTRY}/{image}@sha256:{self.hex(64)}",
                                      self.image(image)],
                            "sizeBytes": self.randrange(10**7, 10**9)} for image in images]}}

    def probe(self, port: int) -> Object:
        path = self.choice(["/healthz", "/ready", "/actuator/health", "/-/healthy", "/ping"])
        action: Object = self.choice([
            {"httpGet": {"path": path, "port": port}}, {"tcpSocket": {"port": port}},
            {"exec": {"command": ["sh", "-c", f"test -e /tmp/{self.choice(NOUNS)}.ready"]}}])
        return {**action, **self.some(60, {"initialDelaySeconds": self.randrange(60),
                                           "periodSeconds": self.randint(2, 30),
                                           "failureThreshold": self.randint(1, 10)})}

    def container(self, name: str, image: str, owner: str) -> Object:
        port = self.choice([80, 3000, 8080, 8443, 9090, self.randrange(1024, 30000)])
        count = int(self.lognormvariate(1.8, 0.8))
        env: list[Object] = [{"name": key.upper(), "value": value}
                             for key, value in self.settings(count, "_").items()]
        env += [{"name": variable, "valueFrom": source} for variable, source in self.some(35, {
            "POD_NAME": {"fieldRef": {"fieldPath": "metadata.name"}},
            "HOST_IP": {"fieldRef": {"fieldPath": "status.hostIP"}},
            f"{self.choice(NOUNS).upper()}_PASSWORD":
                {"secretKeyRef": {"name": owner, "key": "password"}}}).items()]
        memory = f"{64 * self.randint(1, 24)}Mi"
        return {"name": name, "image": image, "env": env, **self.some(60, {
            "command": [word.format(name) for word in self.choice(RUNTIMES)],
            "args": [f"--{key.replace('_', '-')}={value}"
                     for key, value in self.settings(self.randrange(5), "-").items()],
            "ports": [{"containerPort": port}],
            "resources": {"requests": {"cpu": f"{10 * self.randint(1, 40)}m", "memory": memory},
                          "limits": {"memory": memory}},
            "livenessProbe": self.probe(port), "readinessProbe": self.probe(port),
            "volumeMounts": [{"name": "config", "mountPath": f"/etc/{name}", "readOnly": True}],
            "securityContext": self.some(60, {
                "runAsUser": self.randrange(1000, 65535), "readOnlyRootFilesystem": True,
                "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}})})}

    def pod_spec(self, namespace: str, name: str) -> Object:
        selector = {"matchLabels": {"app.kubernetes.io/name": name}}
        sidecars = self.sample(SIDECARS, self.choice([0, 0, 0, 1, 1, 2]))
        return {
            "containers": [self.container(name, self.image(f"{namespace}/{name}"), name),
                           *(self.container(each, self.image(each), name) for each in sidecars)],
            "volumes": [{"name": "config", "configMap": {"name": name}},
                        *({"name": noun, "emptyDir": {}}
                          for noun in self.sample(NOUNS, self.randrange(3)))],
            **self.some(25, {
                "initContainers": [{"name": "migrate", "image": self.image(f"{name}-migrations")}],
                "nodeSelector": {"kubernetes.io/os": "linux"},
                "terminationGracePeriodSeconds": self.randrange(10, 300, 10),
                "imagePullSecrets": [{"name": f"{namespace}-registry"}],
                "tolerations": [{"key": f"dedicated-{namespace}", "operator": "Exists"}],
                "topologySpreadConstraints": [{
                    "maxSkew": 1, "topologyKey": "topology.kubernetes.io/zone",
                    "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": selector}]})}

    def config_file(self) -> str:
        settings = self.settings(int(self.lognormvariate(3, 1.1)), ".")
        line = self.choice(["{}={}\n", "{}: {}\n", '{} = "{}"\n', "  set {} {};\n", None])
        if line is None:
            return json.dumps(settings, indent=2)
        return "".join(line.format(*item) for item in settings.items())

    def application(self, namespace: str, name: str, replicas: int) -> list[Object]:
        """Returns a ConfigMap, a Secret, a Service and, last, a Deployment or StatefulSet."""
        selector = {"app.kubernetes.io/name": name}
        labels = {**selector, **self.some(50, {
            "app.kubernetes.io/version": self.version(), "app.kubernetes.io/part-of": namespace,
            "app.kubernetes.io/managed-by": "Helm", "helm.sh/chart": f"{name}-{self.version()}",
            "team": self.choice(NOUNS), "cost-center": str(self.randrange(10**5))})}
        annotations = self.some(40, {
            "checksum/config": self.hex(64), "example.com/commit": self.hex(40),
            "prometheus.io/port": str(self.randrange(9000, 9999)),
            "example.com/owner": f"{self.choice(NOUNS)}-oncall@example.com"})
        secrets = {"password": self.hex(24).encode(), **self.some(30, {
            "tls.key": base64.encodebytes(self.randbytes(1218)),
            "tls.crt": base64.encodebytes(self.randbytes(self.randrange(800, 1400)))})}
        objects: list[Object] = [
            {"apiVersion": "v1", "kind": "ConfigMap", "data": {"settings": self.config_file()}},
            {"apiVersion": "v1", "kind": "Secret",
             "data": {key: base64.b64encode(value).decode() for key, value in secrets.items()}},
            {"apiVersion": "v1", "kind": "Service", "spec": {"selector": selector, "ports": [
                {"name": "http", "port": 80, "targetPort": self.randrange(3000, 9999)}]}},
            {"apiVersion": "apps/v1", "kind": self.choice(["Deployment"] * 7 + ["StatefulSet"]),
             "spec": {"replicas": replicas, "selector": {"matchLabels": selector},
                      "template": {"metadata": {"labels": labels, "annotations": annotations},
                                   "spec": self.pod_spec(namespace, name)}}}]
        uses_kubectl_apply = self.randrange(3) == 0
        for each in objects:
            each["metadata"] = {"name": name, "namespace": namespace, "labels": labels}
            if uses_kubectl_apply:
                each["metadata"]["annotations"] = {
                    "kubectl.kubernetes.io/last-applied-configuration":
                        json.dumps(each, separators=(",", ":"), sort_keys=True)}
        return objects
