"""Installs and upgrades the Helm chart on a real API server, with the real controllers."""

import json
import re
import shlex
import shutil
import unittest

import yaml
from control_plane import PROGRAMS, ControlPlane
from sandbox import PACKAGING, new_directory, numbers, wait_until

CHART = PACKAGING / "helm/apus"
# Helm 4 applies on the server, and Helm 3 on the client.
APPLY_METHODS = ["--server-side=true", "--server-side=false"]


@unittest.skipUnless(all(map(shutil.which, PROGRAMS)), f"not all of {', '.join(PROGRAMS)} are on the PATH")
class KubernetesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.plane = ControlPlane()
        cls.addClassCleanup(cls.plane.close)
        cls.plane.start()

    def kubectl(self, *arguments, **options):
        return self.plane.run("kubectl", "--namespace", self.namespace, *arguments, **options)

    def helm(self, *arguments, **options):
        return self.plane.run("helm", "--namespace", self.namespace, *arguments, **options)

    def get(self, *arguments):
        return json.loads(self.kubectl("get", *arguments, "--output=json").stdout)

    def patch(self, target, change, *arguments):
        self.kubectl("patch", target, "--type=merge", "--patch", json.dumps(change), *arguments)

    def pods(self, selector=""):
        return {pod["metadata"]["uid"] for pod in self.get("pods", f"--selector={selector}")["items"]}

    def install(self, *arguments, pods=3, chart=CHART):
        """Installs into a new namespace with the strictest pod security, and returns the pods."""
        self.namespace = f"test-{next(numbers)}"
        self.kubectl("create", "namespace", self.namespace)
        self.kubectl("label", "namespace", self.namespace, "pod-security.kubernetes.io/enforce=restricted")
        self.helm("install", "apus", chart, *arguments)
        return self.wait_for_pods(pods)

    def wait_for_pods(self, count):
        wait_until(lambda: len(self.pods()) == count, f"{count} pods exist", lambda: self.kubectl("events").stdout)
        return self.pods()

    def upgrade(self, values, *arguments, **options):
        return self.helm("upgrade", "apus", CHART, "--reset-then-reuse-values", "--set", values, *arguments, **options)

    def set_states(self, states):
        """`states` has a letter for each pod: ready, unready, terminating or missing."""
        for ordinal, state in enumerate(states):
            pod, ready = f"pod/apus-{ordinal}", {"type": "Ready", "status": str(state != "u")}
            self.patch(pod, {"status": {"phase": "Running", "conditions": [ready]}}, "--subresource=status")
            if state == "t":
                self.patch(pod, {"metadata": {"finalizers": ["apus.test/held"]}})
            if state in "tm":
                self.kubectl("delete", pod, "--wait=false")

    def test_no_front_pod_stops_when_autoscaling_is_turned_on_or_upgraded(self):
        for method in APPLY_METHODS:
            with self.subTest(method):
                pods = self.install(method, "--set=front.enabled=true,front.replicaCount=8", pods=11)
                self.upgrade("front.autoscaling.enabled=true")
                self.assertEqual(self.get("deployment/apus-front")["spec"]["replicas"], 8)
                self.upgrade("front.autoscaling.minReplicas=9")
                self.wait_for_pods(12)
                self.upgrade("front.autoscaling.minReplicas=2")
                self.assertEqual(self.get("deployment/apus-front")["spec"]["replicas"], 9)
                self.upgrade("front.autoscaling.enabled=false,front.replicaCount=9")
                self.assertLess(pods, self.pods())

    def test_a_release_that_began_with_autoscaling_never_sets_the_number(self):
        pods = self.install("--set=front.enabled=true,front.autoscaling.enabled=true", pods=5)
        self.upgrade("front.autoscaling.maxReplicas=5")
        objects = yaml.safe_load_all(self.helm("get", "manifest", "apus").stdout)
        self.assertNotIn("replicas", next(one["spec"] for one in objects if one["kind"] == "Deployment"))
        self.assertEqual(self.pods(), pods)

    def test_upgrade_is_refused_if_it_would_stop_a_second_pod(self):
        for states, pod in [("urr", 0), ("rmr", 1), ("trr", 0), ("rrrur", 3)]:
            self.install(f"--set=replicaCount={len(states)}", pods=len(states))
            with self.subTest(states), self.plane.paused_controllers():
                self.set_states(states)
                self.assertIn(f"not ready: apus-{pod};", self.upgrade("image.tag=next", check=False).stderr)
        for states, values in [
            ("rrr", "image.tag=next"), ("rru", "image.tag=next"), ("uuu", "image.tag=next"), ("", "replicaCount=3"),
            ("rrr", "replicaCount=5"), ("rrruu", "replicaCount=3"), ("urr", "replicaCount=0"),
            ("urr", "updateStrategy=OnDelete"),
        ]:
            with self.subTest(states, values=values):
                self.install(f"--set=replicaCount={len(states)}", pods=len(states))
                self.set_states(states)
                self.upgrade(values)

    def test_upgrade_keeps_the_generated_keys(self):
        def keys():
            return [one["data"] for one in self.get("secrets", "apus-cluster-key", "apus-api-keys")["items"]]
        self.install()
        before = keys()
        self.upgrade("image.tag=next")
        self.assertEqual(keys(), before)

    def test_a_release_without_a_strategy_switches_to_on_delete_and_back(self):
        # The chart of 0.4.0 named no strategy, so Kubernetes added its defaults.
        chart = shutil.copytree(CHART, new_directory() / "apus")
        template = chart / "templates/statefulset.yaml"
        template.write_text(re.sub(r"  updateStrategy:\n(    .*\n)+", "", template.read_text()))
        for method in APPLY_METHODS:
            with self.subTest(method):
                pods = self.install(method, chart=chart)
                if method == "--server-side=true":
                    advice = self.upgrade("updateStrategy=OnDelete", check=False).stderr
                    self.plane.run(*shlex.split(re.search("kubectl .*", advice)[0]))
                for strategy in ["OnDelete", "RollingUpdate", "OnDelete"]:
                    self.upgrade(f"updateStrategy={strategy}")
                    self.assertEqual(self.get("statefulset/apus")["spec"]["updateStrategy"]["type"], strategy)
                self.assertEqual(self.pods(), pods)

    def test_a_second_pod_cannot_be_evicted(self):
        def evict(pod):
            eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
            path = f"/api/v1/namespaces/{self.namespace}/pods/{pod}/eviction"
            return self.kubectl("create", "--raw", path, "-f", "-", input=json.dumps(eviction), check=False)
        self.install()
        self.set_states("rrr")
        wait_until(lambda: evict("apus-2").returncode == 0, "the first pod is evicted")
        self.assertIn("disruption budget", evict("apus-1").stderr)

    def test_volumes_are_enlarged_without_stopping_a_pod(self):
        pods = self.install()
        self.set_states("rrr")
        self.upgrade("persistence.size=10240Mi")
        self.assertIn("Enlarge the volumes", self.upgrade("persistence.size=20Gi", check=False).stderr)
        self.kubectl("delete", "statefulset", "apus", "--cascade=orphan")
        self.upgrade("persistence.size=20Gi,replicaCount=4")
        self.assertLess(pods, self.wait_for_pods(4))
        wait_until(lambda: self.get("statefulset/apus")["status"].get("updatedReplicas") == 4, "all pods are adopted")
        self.assertEqual(self.get("pvc/data-apus-3")["spec"]["resources"]["requests"]["storage"], "20Gi")

    def test_further_ports_are_offered_and_every_pod_can_be_scraped(self):
        ports = '--set-json=service.extraPorts=[{"name": "wss", "port": 443, "targetPort": 8084}]'
        pods = self.install("--set=front.enabled=true", ports, pods=5)
        self.assertEqual([port["port"] for port in self.get("service/apus")["spec"]["ports"]], [1883, 8083, 443])

        def selected(labels, *more):
            return self.pods(",".join([*map("=".join, labels.items()), *more]))
        stores, fronts = self.get("services", "apus-api", "apus-front-api")["items"]
        self.assertEqual(selected(stores["spec"]["selector"]) ^ selected(fronts["spec"]["selector"]), pods)
        monitor = self.helm("template", "apus", CHART, "--show-only=templates/podmonitor.yaml",
                            "--set=podMonitor.enabled=true,secrets.metricsKey=mine")
        selector = yaml.safe_load(monitor.stdout)["spec"]["selector"]
        (names,) = selector["matchExpressions"]
        self.assertEqual(selected(selector["matchLabels"], f"{names['key']} in ({','.join(names['values'])})"), pods)
