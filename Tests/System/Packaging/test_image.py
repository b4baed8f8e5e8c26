"""The container image, alone and as the Compose file runs it."""

import json
import shutil
import signal
import subprocess
import unittest

import yaml
from image import built_image
from sandbox import PACKAGING, Network, new_directory, wait_until


class ImageTest(unittest.TestCase):
    def setUp(self):
        self.image = built_image()

    def start(self, *arguments, **options):
        container = self.image.start(*arguments, **options)
        self.addCleanup(container.stop, signal.SIGKILL)
        return container

    def test_default_container_is_healthy_and_refuses_outsiders(self):
        network = Network()
        host, address = network.add_host()
        node = self.start(network, host, {"/var/lib/apus": self.image.new_volume()})
        node.wait_for(*self.image.health_check)
        self.assertIn("tolerates 0", node.execute("apus", "ctl", "cluster", "status").stdout)
        self.assertIn("not authorised", network.client(
            "mosquitto_pub", "-h", address, "-t", "a", "-m", "b", check=False).stderr)
        outside = node.execute("apus", "ctl", "cluster", "status", "--url", f"{address}:8091", check=False)
        self.assertNotEqual(outside.returncode, 0)
        self.assertEqual(node.stop(), 0, node.log)

    def test_new_volume_gets_an_api_key_and_keeps_it(self):
        network, volume, keys = Network(), self.image.new_volume(), set()
        for listener in (":8091", "127.0.0.1:8091"):
            node = self.start(
                network, network.add_host()[0], {"/var/lib/apus": volume}, {"APUS_LISTENERS__HTTP": listener})
            node.wait_for("apus", "ctl", "whoami", "--json", output='"file"')
            keyless = node.execute("apus", "ctl", "whoami", "--url", "127.0.0.1:8091", check=False)
            self.assertEqual(keyless.returncode, 4)
            keys.add(key := (volume / "admin.key").read_text().strip())
            self.assertIn("/var/lib/apus/admin.key", node.log)
            self.assertNotIn(key, node.log)
            node.stop()
        self.assertEqual(len(keys), 1)
        self.assertEqual((volume / "admin.key").stat().st_mode & 0o777, 0o600)

    def test_volume_with_data_and_no_key_stays_without_one(self):
        network, volume = Network(), self.image.new_volume()
        for command in (["apus", *self.image.arguments], None):
            node = self.start(network, network.add_host()[0], {"/var/lib/apus": volume}, command=command)
            node.wait_for(*self.image.health_check)
            self.assertIn('"local"', node.execute("apus", "ctl", "whoami", "--json").stdout)
            node.stop()

    def test_configured_key_file_is_not_replaced(self):
        network, volume = Network(), self.image.new_volume()
        (volume / "mine").touch()
        (volume / "mine.yaml").write_text("admin: {apiKeyFile: mine}\n")
        command = [*self.image.entry_point, "serve", "--config", "mine.yaml"]
        node = self.start(network, network.add_host()[0], {"/var/lib/apus": volume}, command=command)
        node.wait_for("apus", "health")
        self.assertFalse((volume / "admin.key").exists())

    def test_environment_configures_the_node_and_the_volume_keeps_sessions(self):
        network, mounts = Network(), {"/var/lib/apus": self.image.new_volume()}
        environment = {"APUS_AUTHENTICATION__ANONYMOUS": "everywhere"}
        host, address = network.add_host()
        node = self.start(network, host, mounts, environment)
        node.wait_for(*self.image.health_check)
        network.subscribe(address, "meter")
        network.publish(address, "meter", "kept")
        node.stop(signal.SIGKILL)
        host, address = network.add_host()
        self.start(network, host, mounts, environment).wait_for(*self.image.health_check)
        network.expect(address, "meter", "kept")

    def test_compose_cluster_serves_through_haproxy_while_a_node_is_replaced(self):
        if not shutil.which("haproxy"):
            self.skipTest("haproxy is not on the PATH")
        services = yaml.safe_load((PACKAGING / "container/compose.yaml").read_text())["services"]
        proxy_address = services["haproxy"]["networks"]["default"]["ipv4_address"]
        network, volumes = Network(proxy_address.rsplit(".", 1)[0]), {}

        def start(name):
            service = services[name]
            host, address = network.add_host()
            network.records[name] = [address]
            mounts = {target: volumes.setdefault(volume, self.image.new_volume())
                      for volume, target, *_ in (entry.split(":") for entry in service["volumes"])}
            return self.start(network, host, mounts, service.get("environment"), service.get("entrypoint"))

        def is_served():
            return network.client("mosquitto_pub", "-h", proxy_address, "-t", "a", "-n", check=False).returncode == 0

        self.assertEqual(start("key").process.wait(30), 0)
        proxy_log = self.start_haproxy(network, proxy_address)
        nodes = {name: start(name) for name in services["haproxy"]["depends_on"]}
        for node in nodes.values():
            node.wait_for(*self.image.health_check)
        wait_until(is_served, "HAProxy has a node", proxy_log.read_text)
        network.subscribe(proxy_address, "meter")
        network.publish(proxy_address, "meter", "through the proxy")
        nodes["apus1"].stop(signal.SIGKILL)
        network.expect(proxy_address, "meter", "through the proxy")
        wait_until(lambda: "mqtt/apus1 is DOWN" in proxy_log.read_text(), "HAProxy notices", proxy_log.read_text)
        seen = len(proxy_log.read_text())
        restarted = start("apus1")
        status = ["apus", "ctl", "cluster", "status", "--key-file", "/run/cluster/admin.key"]
        restarted.wait_for(*status, output="tolerates 1 failure")
        wait_until(lambda: "mqtt/apus1 is UP" in proxy_log.read_text()[seen:], "HAProxy uses the new address",
                   proxy_log.read_text)
        self.assertEqual(len(json.loads(restarted.execute(*status, "--json").stdout)["nodes"]), 3)

    def start_haproxy(self, network, address):
        host, _ = network.add_host(address)
        path = new_directory() / "log"
        script = f"mount --bind {network.resolver} /etc/resolv.conf && exec haproxy -db -f \"$0\""
        configuration = PACKAGING / "container/haproxy.cfg"
        with path.open("w") as log:
            proxy = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{host}", "unshare", "--mount", "sh", "-c", script, configuration],
                stdout=log, stderr=log)
        self.addCleanup(proxy.wait)
        self.addCleanup(proxy.kill)
        return path
