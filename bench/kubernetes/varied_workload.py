# SPDX-License-Identifier: Apache-2.0
"""Deploys many different applications, updates some, and reports their pods as kubelets do."""
import argparse
import contextlib
import hashlib
import json
import secrets
import time
from concurrent.futures import ThreadPoolExecutor

from control_plane import TIMEOUT_SECONDS, Api, renewing_leases, write_lease
from manifests import NOUNS, ROLES, Manifests, Object

WAVE = 12  # Applications that are deployed at the same time.
UPDATED_PER_WAVE = 4
NAMESPACES = 20


def collection_of(manifest: Object) -> str:
    group = "/api/v1" if manifest["apiVersion"] == "v1" else f"/apis/{manifest['apiVersion']}"
    return f"{group}/namespaces/{manifest['metadata']['namespace']}/{manifest['kind'].lower()}s"


def path_of(manifest: Object) -> str:
    return f"{collection_of(manifest)}/{manifest['metadata']['name']}"


def now() -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


class Kubelets:
    def __init__(self, api: Api, nodes: list[Object]) -> None:
        self.api = api
        self.addresses = {node["metadata"]["name"]: node["status"]["addresses"][0]["address"]
                          for node in nodes}

    def report_event(self, pod: Object, container: str, reason: str, message: str) -> None:
        metadata, node = pod["metadata"], pod["spec"]["nodeName"]
        events = f"/api/v1/namespaces/{metadata['namespace']}/events"
        self.api.call("POST", f"{events}?fieldManager=kubelet", {
            "metadata": {"name": f"{metadata['name']}.{time.time_ns():x}"},
            "involvedObject": {
                "apiVersion": "v1", "kind": "Pod", "fieldPath": f"spec.containers{{{container}}}",
                **{key: metadata[key] for key in ("name", "namespace", "uid", "resourceVersion")}},
            "reason": reason, "message": message, "type": "Normal", "count": 1,
            "firstTimestamp": now(), "lastTimestamp": now(),
            "source": {"component": "kubelet", "host": node},
            "reportingComponent": "kubelet", "reportingInstance": node})

    def report_status(self, pod: Object, is_running: bool) -> None:
        def status_of(container: Object) -> Object:
            image = container["image"]
            digest = hashlib.sha256(image.encode()).hexdigest()
            status = {"name": container["name"], "image": image, "ready": is_running,
                      "started": is_running, "restartCount": 0}
            if not is_running:
                return {**status, "imageID": "",
                        "state": {"waiting": {"reason": "ContainerCreating"}}}
            return {**status, "imageID": f"{image.partition(':')[0]}@sha256:{digest}",
                    "containerID": f"containerd://{secrets.token_hex(32)}",
                    "state": {"running": {"startedAt": now()}}}

        status = {
            "phase": "Running" if is_running else "Pending", "startTime": now(),
            "hostIP": self.addresses[pod["spec"]["nodeName"]],
            "conditions": [{"type": kind, "status": str(is_running), "lastTransitionTime": now()}
                           for kind in ("PodReadyToStartContainers", "Initialized", "Ready",
                                        "ContainersReady")],
            "containerStatuses": list(map(status_of, pod["spec"]["containers"]))}
        if is_running:
            status["podIP"] = "10.244.{}.{}".format(*secrets.token_bytes(2))
        self.api.call("PATCH", f"{path_of(pod)}/status?fieldManager=kubelet", {"status": status})

    def sync(self, pod: Object) -> None:
        """Starts a pod that is scheduled, or removes one that is terminating."""
        pod.update(apiVersion="v1", kind="Pod")
        containers = [(each["name"], each["image"]) for each in pod["spec"]["containers"]]
        with contextlib.suppress(FileNotFoundError):  # A controller has deleted the pod meanwhile.
            if "deletionTimestamp" in pod["metadata"]:
                for name, _ in containers:
                    self.report_event(pod, name, "Killing", f"Stopping container {name}")
                self.api.call("DELETE", f"{path_of(pod)}?gracePeriodSeconds=0")
            elif pod["status"]["phase"] == "Pending" and "nodeName" in pod["spec"]:
                self.report_status(pod, is_running=False)
                for name, image in containers:
                    self.report_event(pod, name, "Pulled", f'Successfully pulled image "{image}" '
                                                           f"in {secrets.randbelow(9999) / 1000}s")
                    self.report_event(pod, name, "Created", f"Created container: {name}")
                    self.report_event(pod, name, "Started", f"Started container {name}")
                self.report_status(pod, is_running=True)

    def await_rollout(self, workload: Object) -> None:
        """Syncs the pods of a Deployment or StatefulSet until all run its newest template."""
        metadata, replicas = workload["metadata"], workload["spec"]["replicas"]
        pods = (f"/api/v1/namespaces/{metadata['namespace']}/pods"
                f"?labelSelector=app.kubernetes.io/name={metadata['name']}")
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while time.monotonic() < deadline:
            current = json.loads(self.api.call("GET", path_of(workload)))
            for pod in json.loads(self.api.call("GET", pods))["items"]:
                self.sync(pod)
            status = current["status"]
            if status.get("observedGeneration") == current["metadata"]["generation"] and all(
                    status.get(count) == replicas
                    for count in ("replicas", "readyReplicas", "updatedReplicas")):
                return
            time.sleep(0.3)
        raise TimeoutError(f"the rollout of {path_of(workload)} is stuck; try more --nodes")


def plan_applications(manifests: Manifests, namespaces: list[str], pods: int) -> list[list[Object]]:
    applications: dict[tuple[str, str], list[Object]] = {}
    while pods > 0:
        key = manifests.choice(namespaces), f"{manifests.choice(NOUNS)}-{manifests.choice(ROLES)}"
        if key not in applications:
            replicas = min(pods, manifests.choice([1, 1, 2, 2, 2, 3, 3, 4, 6, 12]))
            applications[key] = manifests.application(*key, replicas)
            pods -= replicas
    return list(applications.values())


def run_varied_workload(api: Api, options: argparse.Namespace) -> None:
    manifests = Manifests(1)
    nodes = [manifests.node(number) for number in range(options.nodes)]
    namespaces = manifests.sample(NOUNS, NAMESPACES)
    applications = plan_applications(manifests, namespaces, options.pods)
    kubelets = Kubelets(api, nodes)

    def register(node: Object) -> None:
        api.call("POST", "/api/v1/nodes?fieldManager=kubelet", node)
        write_lease(api, "POST", node["metadata"]["name"])

    def deploy(application: list[Object]) -> None:
        for manifest in application:
            api.call("POST", f"{collection_of(manifest)}?fieldManager=deployer", manifest)
        kubelets.await_rollout(application[-1])

    def update(workload: Object, image: str) -> None:
        containers = [{"name": workload["metadata"]["name"], "image": image}]
        api.call("PATCH", f"{path_of(workload)}?fieldManager=deployer",
                 {"spec": {"template": {"spec": {"containers": containers}}}})
        kubelets.await_rollout(workload)

    for namespace in namespaces:
        api.call("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
    with ThreadPoolExecutor(options.threads) as pool:
        list(pool.map(register, nodes))
        with renewing_leases(api, list(kubelets.addresses), options.threads):
            for first in range(0, len(applications), WAVE):
                tasks = [pool.submit(deploy, each) for each in applications[first:first + WAVE]]
                for *_, workload in manifests.sample(applications[:first],
                                                     min(first, UPDATED_PER_WAVE)):
                    image = manifests.image("{namespace}/{name}".format(**workload["metadata"]))
                    tasks.append(pool.submit(update, workload, image))
                for task in tasks:
                    task.result()
