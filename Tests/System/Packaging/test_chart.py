"""The Helm chart: its templates, and its pods as containers of the image on hosts with DNS names."""

import base64
import json
import shutil
import signal
import unittest

import yaml
from image import built_image
from sandbox import PACKAGING, STAGE, Network, new_directory, run, wait_until

CHART = PACKAGING / "helm/apus"
ANONYMOUS = {"config": {"authentication": {"anonymous": "everywhere"}}}


def template(values, *arguments, release="trial", **options):
    return run("helm", "template", release, CHART, "--namespace", "iot", "--values", "-", *arguments,
               input=json.dumps(values), **options)


def autoscaled(**values):
    return {"front": {"enabled": True, "autoscaling": {"enabled": True} | values}}


def by_name(rendered, kind):
    return {entry["metadata"]["name"]: entry for entry in yaml.safe_load_all(rendered.stdout)
            if entry and entry["kind"] == kind}


class Release:
    """Does for the rendered objects what Kubernetes would do. Every new pod gets a new address."""

    def __init__(self, test, values, secrets=None):
        self.test, self.image, self.network = test, built_image(), Network()
        self.objects = list(yaml.safe_load_all(template(values).stdout))
        (self.stateful_set,) = self.of_kind("StatefulSet")
        self.pod = self.stateful_set["spec"]["template"]["spec"]
        (self.container,) = self.pod["containers"]
        (headless,) = [service for service in self.of_kind("Service")
                       if service["metadata"]["name"] == self.stateful_set["spec"]["serviceName"]]
        test.assertEqual(headless["spec"]["clusterIP"], "None")
        test.assertTrue(headless["spec"]["publishNotReadyAddresses"])
        self.domain = f"{headless['metadata']['name']}.iot.svc.cluster.local"
        self.secrets = secrets or {}
        for secret in self.of_kind("Secret"):
            self.secrets[secret["metadata"]["name"]] = {
                key: base64.b64decode(value).decode() for key, value in secret["data"].items()}
        self.files = self.project()
        self.volumes, self.pods, self.hosts, self.addresses = {}, {}, {}, {}

    def of_kind(self, kind):
        return [entry for entry in self.objects if entry and entry["kind"] == kind]

    def project(self):
        maps = {entry["metadata"]["name"]: entry["data"] for entry in self.of_kind("ConfigMap")}
        (volume,) = self.pod["volumes"]
        files, directory = {}, new_directory()
        for source in volume["projected"]["sources"]:
            if secret := source.get("secret"):
                files |= {item["path"]: self.secrets[secret["name"]][item["key"]] for item in secret["items"]}
            else:
                files |= maps[source["configMap"]["name"]]
        for name, content in files.items():
            (directory / name).write_text(content)
            (directory / name).chmod(volume["projected"]["defaultMode"])
            shutil.chown(directory / name, group=self.pod["securityContext"]["fsGroup"])
        return directory

    def name(self, ordinal):
        return f"{self.stateful_set['metadata']['name']}-{ordinal}"

    def variable(self, entry, ordinal):
        if "value" in entry:
            return entry["value"]
        if reference := entry["valueFrom"].get("secretKeyRef"):
            return self.secrets[reference["name"]].get(reference["key"], "")
        fields = {"metadata.name": self.name(ordinal),
                  "metadata.labels['topology.kubernetes.io/zone']": f"zone-{ordinal % 3}"}
        return fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]

    def publish_names(self):
        records = {f"{self.name(ordinal)}.{self.domain}": [address] for ordinal, address in self.addresses.items()}
        self.network.records = records | {self.domain: list(self.addresses.values())}

    def start(self, *ordinals, updates_dns=True):
        for ordinal in ordinals:
            self.hosts[ordinal], self.addresses[ordinal] = self.network.add_host()
            if updates_dns:
                self.publish_names()
            if ordinal not in self.volumes:
                self.volumes[ordinal] = volume = new_directory()
                (volume / "lost+found").mkdir(mode=0o700)
                shutil.chown(volume, group=self.pod["securityContext"]["fsGroup"])
                volume.chmod(0o2775)
            environment = {entry["name"]: self.variable(entry, ordinal) for entry in self.container["env"]}
            sources = {"data": self.volumes[ordinal], "config": self.files}
            mounts = {mount["mountPath"]: sources[mount["name"]] for mount in self.container["volumeMounts"]}
            self.pods[ordinal] = self.image.start(
                self.network, self.hosts[ordinal], mounts, environment, self.container["command"])
            self.test.addCleanup(self.pods[ordinal].stop, signal.SIGKILL)

    def start_front(self):
        """Starts a pod of the Deployment, and returns it with its address once it is ready."""
        (deployment,) = self.of_kind("Deployment")
        (container,) = deployment["spec"]["template"]["spec"]["containers"]
        host, address = self.network.add_host()
        sources = {"data": new_directory(), "config": self.files}
        sources["data"].chmod(0o777)
        environment = {entry["name"]: self.variable(entry, 0) for entry in container["env"]}
        environment["POD_NAME"] = deployment["metadata"]["name"] + "-5d8f7-xk2pq"
        mounts = {mount["mountPath"]: sources[mount["name"]] for mount in container["volumeMounts"]}
        pod = self.image.start(self.network, host, mounts, environment, container["command"])
        self.test.addCleanup(pod.stop, signal.SIGKILL)
        pod.wait_for("apus", "health")
        return pod, address

    def delete(self, *ordinals, number=signal.SIGTERM):
        """The pods' DNS records stay until the next `publish_names`, as in a cache."""
        for ordinal in ordinals:
            pod = self.pods.pop(ordinal)
            status = pod.stop(number)
            if number == signal.SIGTERM:
                self.test.assertEqual(status, 0, pod.log)
            self.network.remove_host(self.hosts.pop(ordinal))
            del self.addresses[ordinal]

    def wait_healthy(self, output="tolerates 1 failure"):
        ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        port = ports[self.container["readinessProbe"]["httpGet"]["port"]]
        for ordinal, pod in self.pods.items():
            pod.wait_for("apus", "health", "--url", f"{self.addresses[ordinal]}:{port}")
            pod.wait_for("apus", "ctl", "cluster", "status", output=output)

    def members(self):
        """The ID of each member, by its address."""
        status = json.loads(self.pods[0].execute("apus", "ctl", "cluster", "status", "--json").stdout)
        return {node["address"].split(":")[0]: node["id"] for node in status["nodes"]}


@unittest.skipUnless(shutil.which("helm"), "helm is not on the PATH")
class ChartTest(unittest.TestCase):
    def test_chart_passes_lint_and_has_the_version_of_the_broker(self):
        run("helm", "lint", "--strict", CHART)
        version = run(STAGE / "bin/apus", "--version").stdout.split()[0]
        self.assertEqual(yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"], version)

    def test_secrets_of_sinks_have_a_folder_of_their_own(self):
        rendered = template(ANONYMOUS | {"secrets": {"sinks": "logins"}})
        pod = by_name(rendered, "StatefulSet")["trial-apus"]["spec"]["template"]["spec"]
        (volume,) = [one["name"] for one in pod["volumes"] if one.get("secret", {}).get("secretName") == "logins"]
        (path,) = [one["mountPath"] for one in pod["containers"][0]["volumeMounts"] if one["name"] == volume]
        self.assertIn(f"secretsDirectory: {path}\n", rendered.stdout)

    def test_unsafe_and_misspelled_values_are_refused(self):
        for values, error in [
            ({"replicaCount": 2}, "at least 3"),
            ({"replicas": 5}, "replicas"),
            ({"secrets": {"password": "users"}}, "password"),
            ({"service": {"plaintext": False}}, "secrets.tls"),
            ({"config": {"cluster": {"join": ["a:1"]}}}, "the chart sets"),
            ({"config": {"listeners": {"kubelet": "off"}}}, "the chart uses"),
            ({"config": {"cluster": {"role": "front"}}}, "the chart sets"),
            ({"role": "store"}, "front.enabled"),
            ({"podMonitor": {"enabled": True}}, "secrets.metricsKey"),
            ({"role": "front"}, "role"),
            (autoscaled(minReplicas=20), "must not exceed"),
            (autoscaled(cpuPercent=0, memoryPercent=0), "needs cpuPercent"),
        ]:
            with self.subTest(values):
                self.assertIn(error, template(values, check=False).stderr)

    def test_clients_reach_only_pods_that_serve_them_and_front_pods_have_their_own_budget(self):
        self.assertEqual(by_name(template({"front": None, "role": None}), "Deployment"), {})
        for role, serving in [("full", {"trial-apus", "trial-apus-front"}), ("store", {"trial-apus-front"})]:
            rendered = template({"role": role, "front": {"enabled": True}})
            owners = by_name(rendered, "StatefulSet") | by_name(rendered, "Deployment")

            def selected(selector, owners=owners):
                return {name for name, owner in owners.items()
                        if selector.items() <= owner["spec"]["template"]["metadata"]["labels"].items()}

            services = {name: selected(one["spec"]["selector"]) for name, one in by_name(rendered, "Service").items()}
            self.assertEqual(services["trial-apus"], serving)
            self.assertEqual(services["trial-apus-nodes"], {"trial-apus"})
            for name, one in [*owners.items(), *by_name(rendered, "PodDisruptionBudget").items()]:
                self.assertEqual(selected(one["spec"]["selector"]["matchLabels"]), {name})

    def test_autoscaler_owns_the_number_of_front_pods(self):
        rendered = template(autoscaled(memoryPercent=0, connectionsPerPod=1000000))
        (scaler,) = by_name(rendered, "HorizontalPodAutoscaler").values()
        self.assertNotIn("replicas", by_name(rendered, "Deployment")[scaler["spec"]["scaleTargetRef"]["name"]]["spec"])
        cpu, connections = scaler["spec"]["metrics"]
        self.assertEqual(cpu["resource"]["name"], "cpu")
        self.assertEqual(connections["pods"]["target"]["averageValue"], "1000000")

    def test_front_pod_is_replaced_without_an_operator(self):
        release = Release(self, ANONYMOUS | {"role": "store", "front": {"enabled": True}})
        release.start(0, 1, 2)
        pod, address = release.start_front()
        release.network.subscribe(address, "meter")
        release.network.publish(address, "meter", "outlasts the pod")
        pod.stop(signal.SIGKILL)
        _, address = release.start_front()
        wait_until(lambda: set(release.members()) == {address, *release.addresses.values()}, "the pod is forgotten")
        release.network.expect(address, "meter", "outlasts the pod")

    def test_a_password_file_does_not_shut_out_stored_users(self):
        (files,) = by_name(template({"secrets": {"passwords": "mine"}}), "ConfigMap").values()
        self.assertEqual(yaml.safe_load(files["data"]["apus.yaml"])["authentication"]["order"], ["store", "password"])

    def test_probes_use_a_port_outside_the_services_and_the_api_outlasts_readiness(self):
        rendered = template({"probePort": None, "updateStrategy": None})
        services = by_name(rendered, "Service")
        offered = {port["targetPort"] for service in services.values() for port in service["spec"]["ports"]}
        (container,) = by_name(rendered, "StatefulSet")["trial-apus"]["spec"]["template"]["spec"]["containers"]
        for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
            self.assertNotIn(container[probe]["httpGet"]["port"], offered)
        self.assertTrue(services["trial-apus-api"]["spec"]["publishNotReadyAddresses"])

    def test_release_name_that_is_no_service_name_needs_an_override(self):
        for release in ("1mq", "mq.east"):
            self.assertIn("set fullnameOverride", template({}, release=release, check=False).stderr)
        self.assertIn("mq-api", by_name(template({"fullnameOverride": "mq"}, release="1mq"), "Service"))

    def test_openshift_can_assign_the_user(self):
        rendered = template({"podSecurityContext": dict.fromkeys(["runAsUser", "runAsGroup", "fsGroup"])})
        self.assertNotRegex(rendered.stdout, "runAsUser|runAsGroup|fsGroup:")

    def test_cluster_survives_new_addresses_scaling_and_a_lost_volume(self):
        release = Release(self, ANONYMOUS)
        network, addresses = release.network, release.addresses
        release.start(2, 0)
        release.pods[0].wait_for("apus", "health", "--live")
        self.assertEqual(release.pods[0].execute("apus", "health", check=False).returncode, 1)
        release.start(1)
        release.wait_healthy()
        founders = set(release.members().values())
        self.assertEqual(len(founders), 3)
        network.subscribe(addresses[0], "meter")

        def restart_all(message):
            ordinals = sorted(release.pods)
            network.publish(addresses[1], "meter", message)
            release.delete(*ordinals, number=signal.SIGKILL)
            release.start(*reversed(ordinals), updates_dns=False)
            release.pods[0].wait_for("apus", "health", "--live")
            release.publish_names()
            release.wait_healthy()
            network.expect(addresses[2], "meter", message)

        restart_all("before all addresses changed")
        self.assertEqual(set(release.members().values()), founders)

        network.publish(addresses[1], "meter", "before the rolling update")
        for ordinal in (2, 1, 0):
            release.delete(ordinal)
            release.start(ordinal)
            release.wait_healthy()
        network.expect(addresses[0], "meter", "before the rolling update")

        release.start(3, 4)
        release.wait_healthy()
        restart_all("before five nodes moved")
        self.assertEqual(len(release.members()), 5)

        network.publish(addresses[4], "meter", "before a volume was lost")
        lost = release.members()[addresses[1]]
        release.delete(1, number=signal.SIGKILL)
        del release.volumes[1]
        release.start(1)
        release.pods[1].wait_for("apus", "health")
        release.pods[0].wait_for("apus", "ctl", "node", "evict", str(lost))
        release.wait_healthy()
        network.expect(addresses[1], "meter", "before a volume was lost")

        leaving = release.members()[addresses[4]]
        release.pods[0].execute("apus", "ctl", "node", "leave", str(leaving), "--wait")
        release.delete(4, number=signal.SIGKILL)
        release.wait_healthy()
        self.assertEqual(set(release.members()), set(addresses.values()))

    def test_two_empty_pods_join_only_after_the_survivor_is_recovered(self):
        release = Release(self, ANONYMOUS)
        release.start(0, 1, 2)
        release.wait_healthy()
        release.network.subscribe(release.addresses[0], "meter")
        release.network.publish(release.addresses[0], "meter", "on every node")
        lost = ",".join(str(release.members()[release.addresses[ordinal]]) for ordinal in (1, 2))
        release.delete(1, 2, number=signal.SIGKILL)
        del release.volumes[1], release.volumes[2]
        survivor = release.pods[0]
        wait_until(lambda: survivor.execute("apus", "health", check=False).returncode, "the survivor is not ready")
        release.start(1, 2)
        for ordinal in (1, 2):
            pod = release.pods[ordinal]
            wait_until(pod.process.poll, "an empty pod refuses to start", lambda pod=pod: pod.log)
        survivor.wait_for("apus", "ctl", "cluster", "recover", "--lost", lost, "--accept-data-loss")
        survivor.wait_for("apus", "health")
        release.delete(1, 2, number=signal.SIGKILL)
        release.start(1, 2)
        release.wait_healthy()
        release.network.expect(release.addresses[1], "meter", "on every node")

    def test_five_new_pods_form_one_cluster(self):
        release = Release(self, {"replicaCount": 5})
        release.start(4, 3, 2, 1, 0)
        release.wait_healthy()
        self.assertEqual(set(release.members()), set(release.addresses.values()))

    def test_single_node_uses_the_secrets_and_rules_and_refuses_a_second_pod(self):
        files = new_directory()
        run(STAGE / "bin/apus", "passwd", files / "passwords", "alice", input="secret\n")
        key = run(STAGE / "bin/apus", "apikey", files / "api-keys", "operator").stdout.strip()
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=apus",
            "-keyout", files / "tls.key", "-out", files / "tls.crt")
        release = Release(self, {
            "replicaCount": 1,
            "secrets": {"passwords": "mine", "apiKeys": "mine", "tls": "mine"},
            "service": {"plaintext": False},
            "rules": "default deny\nallow connect\nallow publish,subscribe meter\n",
            "config": {"limits": {"connections": 10000000}},
        }, {"mine": {path.name: path.read_text() for path in files.iterdir()}})
        release.start(0, 1)
        self.assertEqual(release.pods[1].process.wait(30), 1)
        network, node, address = release.network, release.pods[0], release.addresses[0]
        node.wait_for("apus", "health")
        login = ["-p", "8883", "--cafile", files / "tls.crt", "--insecure", "-u", "alice", "-P", "secret"]
        network.subscribe(address, "meter", *login)
        network.publish(address, "meter", "over TLS", *login)
        network.expect(address, "meter", "over TLS", *login)
        publish = ["mosquitto_pub", "-V", "5", "-q", "1", "-h", address, "-t", "other", "-n"]
        self.assertIn("Not authorized", network.client(*publish, *login).stderr)
        self.assertIn("refused", network.client(*publish, check=False).stderr)
        status = ["apus", "ctl", "cluster", "status", "--url", f"{address}:8091"]
        self.assertEqual(node.execute(*status, check=False).returncode, 4)
        node.execute("env", f"APUSCTL_API_KEY={key}", *status)
