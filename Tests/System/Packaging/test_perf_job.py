"""Creates the Job of apus-perf on a real API server, and runs the pods that the real controller makes of it."""

import datetime
import json
import shutil
import subprocess
import unittest

from control_plane import PROGRAMS, ControlPlane
from sandbox import PACKAGING, PATH, STAGE, new_directory, wait_until

SCENARIO = """drain: 3s
groups:
  devices: {count: 10, publish: {topic: data/%i}}
  backend: {count: 4, subscribe: $share/backend/data/#}
stages:
  - {connect: [backend, devices], duration: 2s}
  - {rate: {devices: 100}, duration: 2s}
thresholds: [backend.received > 100]
"""


@unittest.skipUnless(all(map(shutil.which, PROGRAMS)), f"not all of {', '.join(PROGRAMS)} are on the PATH")
class PerfJobTest(unittest.TestCase):
    def setUp(self):
        self.plane = ControlPlane()
        self.addCleanup(self.plane.close)
        self.plane.start()
        self.kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")

    def kubectl(self, *arguments):
        return self.plane.run("kubectl", *arguments).stdout

    def get(self, *arguments):
        return json.loads(self.kubectl("get", *arguments, "--output=json"))

    def start_container(self, pod, container, volumes):
        """Does the kubelet's work: resolves the variables, and puts directories in the place of the mounts."""
        variables = {"PATH": f"{STAGE}/bin:{PATH}"}
        for source in container.get("envFrom", []):
            if "configMapRef" in source:
                variables |= self.settings[source["configMapRef"]["name"]]
        for variable in container.get("env", []):
            if "value" in variable:
                variables[variable["name"]] = variable["value"]
            else:
                kind, key = variable["valueFrom"]["fieldRef"]["fieldPath"].removesuffix("']").split("['")
                variables[variable["name"]] = pod["metadata"][kind.removeprefix("metadata.")][key]
        command = container["command"]
        for mount in container["volumeMounts"]:
            command = [word.replace(f"{mount['mountPath']}/", f"{volumes[mount['name']]}/") for word in command]
        process = self.enterContext(subprocess.Popen(
            ["ip", "netns", "exec", self.plane.network, *command], env=variables, text=True,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        self.addCleanup(process.kill)
        return process

    def log(self, process):
        output = process.communicate(timeout=120)[0]
        self.assertEqual(process.returncode, 0, output)
        return output

    def test_the_files_of_the_pods_merge_into_one_verdict(self):
        directory = self.plane.directory
        self.plane.spawn(STAGE / "bin/apus", "serve", "--data", "data", "--ready-file", "ready", "--set", "loops=1")
        wait_until((directory / "ready").exists, "the broker is ready")
        self.kubectl("apply", "--filename", PACKAGING / "kubernetes/apus-perf-job.yaml")
        wait_until(lambda: len(self.get("pods")["items"]) == 4, "4 pods exist", lambda: self.kubectl("events"))
        pods = self.get("pods", "--selector=job-name=apus-perf")["items"]

        (directory / "scenario.yaml").write_text(SCENARIO)
        start = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=10)
        self.kubectl("create", "configmap", "apus-perf", "--from-file=scenario.yaml", "--from-literal=HOST=127.0.0.1",
                     "--from-literal=RUN=first", f"--from-literal=START_AT={start.isoformat()}")
        self.settings = {"apus-perf": self.get("configmap/apus-perf")["data"]}
        volumes = [{"scenario": directory, "results": new_directory()} for _ in pods]
        running = [self.start_container(pod, pod["spec"]["initContainers"][0], own)
                   for pod, own in zip(pods, volumes, strict=True)]
        ready = {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}
        for pod, process in zip(pods, running, strict=True):
            self.log(process)
            self.kubectl("patch", "pod", pod["metadata"]["name"], "--subresource=status", "--type=merge",
                         "--patch", json.dumps(ready))

        # The commands of the manual, with `kubectl exec` done here.
        self.kubectl("wait", "--for=jsonpath={.status.ready}=4", "--timeout=120s", "job/apus-perf")
        copy = {"command": ["cat", "/results/shard.json"]}
        (directory / "shards.json").write_text("".join(
            self.log(self.start_container(pod, pod["spec"]["containers"][0] | copy, own))
            for pod, own in zip(pods, volumes, strict=True)))
        self.assertIn("The scenario passed.", self.plane.run(STAGE / "bin/apus-perf", "report", "shards.json").stdout)
