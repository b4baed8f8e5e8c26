"""The Helm chart under a kubelet, installed as the manual says."""

import json
import subprocess
import unittest
import urllib.request

import kubernetes
from guest import printed, shell, type_password, wait_for, wait_until
from load import Load

OBJECTS = "/api/v1/namespaces/default"
STATUS = "kubectl exec apus-0 -- apus ctl cluster status"
# Three pods must fit into the guest. The probes and timeouts keep their defaults.
SMALL_REQUESTS = "--set resources.requests.cpu=100m,resources.requests.memory=256Mi"


class KubeletTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.processes = kubernetes.start(volumes=3)

    def ready_pods(self):
        pods = kubernetes.api(f"{OBJECTS}/pods")["items"]
        for pod in pods:
            for container in pod["status"].get("containerStatuses", []):
                self.assertEqual(container["restartCount"], 0, container)
        return {pod["metadata"]["uid"] for pod in pods if kubernetes.is_ready(pod)}

    def test_three_pods_become_ready_and_a_rolling_update_loses_no_acknowledged_message(self):
        install = printed("helm install").replace("REGISTRY", "docker.io/library").replace("TAG", "latest")
        shell(f"{install} {SMALL_REQUESTS}")
        old = self.ready_pods()
        self.assertEqual(len(old), 3)
        print("three pods are ready")
        type_password(printed("users set alice"), "a long password")
        self.check_forwarded_port()
        wait_for(STATUS, "tolerates 1 failure")

        service = kubernetes.api(f"{OBJECTS}/services/apus")["spec"]["clusterIP"]
        load = self.enterContext(Load(f"{service}:1883", user="alice", password="a long password"))
        load.wait_for_progress()
        shell("helm upgrade apus Packaging/helm/apus --reuse-values --set config.limits.connectRate=1000")
        for count in (1, 2, 3):
            wait_until(lambda count=count: len(self.ready_pods() - old) >= count, f"{count} new pods are ready")
            print(f"{count} of 3 pods are replaced")
        load.verify()
        wait_for(STATUS, "tolerates 1 failure")
        self.assertEqual(len(json.loads(shell(STATUS + " --json"))["nodes"]), 3)
        self.assertEqual(len(self.ready_pods()), 3)

    def check_forwarded_port(self):
        headers = {"Authorization": f"Bearer {shell(printed('get secret'))}"}
        with subprocess.Popen(printed("port-forward").split(), stdout=subprocess.PIPE) as forwarder:
            try:
                self.assertIn(b"Forwarding", forwarder.stdout.readline())
                urllib.request.urlopen(urllib.request.Request("http://127.0.0.1:8091/metrics", headers=headers)).close()
            finally:
                forwarder.kill()
