"""One container of the image, started as the manual says."""

import os
import time
import unittest
import urllib.request
import zlib
from pathlib import Path

import engine
import rollout
from guest import PATIENCE_SECONDS, attempt, printed, shell, type_password, wait_for, wait_until
from mqtt_client import Client, prefixed

PUBLISHED = "127.0.0.1:1883"
ANONYMOUS = "-e APUS_AUTHENTICATION__ANONYMOUS=everywhere"
VOLUME = Path("/var/lib/docker/volumes/apus/_data")


def setUpModule():
    unittest.enterModuleContext(engine.docker())


def start(options=ANONYMOUS, image="apus", arguments=""):
    """Runs the manual's command, with other options in place of its environment variable."""
    head, found, _ = printed("docker run").partition(f"{ANONYMOUS} apus")
    assert found
    shell(f"{head}{options} {image} {arguments}")
    wait_until_ready()


def wait_until_ready():
    def is_ready():
        health = attempt("docker exec apus apus health")
        assert "is not running" not in health.stderr, shell("docker logs --tail 20 apus 2>&1")
        return health.returncode == 0

    wait_until(is_ready, "the node is ready")


def connect(client_id="", address=PUBLISHED, **options):
    return Client(address, client_id, timeout=PATIENCE_SECONDS, **options)


class ContainerCase(unittest.TestCase):
    def setUp(self):
        self.addCleanup(shell, "docker rm --force apus; docker volume rm --force apus")
        self.addCleanup(attempt, f"docker logs --tail 60 apus >/var/log/{self._testMethodName}.log 2>&1")

    def own_address(self):
        return shell("docker container inspect --format '{{.NetworkSettings.IPAddress}}' apus")


class ImageTest(ContainerCase):
    def store(self, payload):
        with connect("meter", clean=False) as client:
            self.assertEqual(client.subscribe("readings"), 1)
        with connect() as client:
            self.assertEqual(client.publish("readings", payload, retain=True), 0)

    def expect(self, payload):
        with connect("meter", clean=False) as client:
            self.assertTrue(client.session_present)
            # Earlier messages may be delivered again.
            while client.receive().payload != payload:
                pass
        with connect() as client:
            client.subscribe("readings")
            self.assertEqual(client.receive().payload, payload)

    def test_container_is_healthy_and_keeps_messages_through_a_stop_and_a_kill(self):
        shell(printed("docker run"))
        engine.wait_until_healthy("apus")
        self.assertIn("tolerates 0", shell(printed("docker exec apus apus ctl cluster")))
        self.assertIn("epoll", shell("docker logs apus 2>&1"))
        for command, status in (("stop", 0), ("kill", 137)):
            self.store(command.encode())
            self.assertEqual(shell(f"docker {command} apus >/dev/null; docker wait apus"), str(status))
            shell("docker start apus")
            wait_until_ready()
            self.expect(command.encode())

    def test_default_container_refuses_outsiders_and_is_unhealthy_while_it_hangs(self):
        start("--health-interval 2s --health-retries 1")
        engine.wait_until_healthy("apus")
        self.assertIn("not authorised", attempt("mosquitto_pub -t a -m b").stderr)
        self.assertRaisesRegex(OSError, "refused", urllib.request.urlopen, f"http://{self.own_address()}:8091")
        shell("docker kill --signal STOP apus")
        wait_until(lambda: engine.state("apus")["Health"]["Status"] == "unhealthy", "the health check fails")

    def test_container_with_a_read_only_root_requires_passwords(self):
        start(f"--read-only --cap-drop ALL -e {printed('ORDER=store')}")
        type_password(printed("users set NAME"), "a long password")
        shell("mosquitto_pub -t a -m b -q 1 -r -u NAME -P 'a long password'")
        self.assertIn("Connection Refused", attempt("mosquitto_pub -t a -m b -u NAME -P wrong").stderr)

    def test_published_http_listener_requires_the_generated_key(self):
        start(printed("APUS_LISTENERS__HTTP"))
        key, log = shell(printed("docker exec apus cat")), shell("docker logs apus 2>&1")
        self.assertIn("/var/lib/apus/admin.key", log)
        self.assertNotIn(key, log)
        self.assertEqual((VOLUME / "admin.key").stat().st_mode & 0o777, 0o600)
        request = urllib.request.Request("http://127.0.0.1:8091/metrics", headers={"Authorization": f"Bearer {key}"})
        urllib.request.urlopen(request).close()
        self.assert_key_is_required()

    def assert_key_is_required(self):
        self.assertIn('"file"', shell("docker exec apus apus ctl whoami --json"))
        self.assertEqual(attempt("docker exec apus apus ctl whoami --url 127.0.0.1:8091").returncode, 4)

    def test_volume_with_data_gets_a_key_only_by_hand(self):
        start("--entrypoint apus", arguments=printed("serve --config"))
        shell("docker rm --force apus")
        start()
        self.assertIn('"local"', shell("docker exec apus apus ctl whoami --json"))
        shell(printed("apus apikey") + "; docker restart apus")
        wait_until_ready()
        self.assert_key_is_required()

    def test_configured_key_file_is_not_replaced(self):
        shell("mkdir -p /run/mine; cd /run/mine; touch keys; echo 'admin: {apiKeyFile: /mine/keys}' >apus.yaml")
        start("-v /run/mine:/mine:ro", arguments="serve --config /mine/apus.yaml")
        self.assertFalse((VOLUME / "admin.key").exists())

    def test_volume_of_the_last_release_keeps_its_messages_and_its_key(self):
        shell("cd /test/release; "
              "docker build -f Packaging/container/Dockerfile --build-context build=build -t apus:released .")
        start(image="apus:released")
        self.store(b"old")
        key = (VOLUME / "admin.key").read_text()
        shell("docker stop apus; docker rm apus")
        start()
        self.expect(b"old")
        self.assertEqual((VOLUME / "admin.key").read_text(), key)
        self.assert_key_is_required()


class MemoryLimitTest(ContainerCase):
    """Each test offers more than the container may hold."""

    def setUp(self):
        super().setUp()
        start(f"{ANONYMOUS} --memory 256m")
        # On the published port, Docker's proxy would buffer for the slow clients.
        self.address = f"{self.own_address()}:1883"
        self.group = Path("/sys/fs/cgroup/docker", shell("docker container inspect --format '{{.Id}}' apus"))
        self.assertEqual(int((self.group / "memory.max").read_text()), 256 << 20)

    def counters(self, file):
        self.assertTrue(self.group.exists(), "the container has exited")
        return {name: int(value) for name, value in map(str.split, (self.group / file).read_text().splitlines())}

    def report(self, what):
        used = self.counters("memory.stat")
        print(f"{what}: {used['anon'] >> 20} MiB in the process, {used['sock'] >> 20} MiB in sockets")

    def assert_survived(self):
        wait_until_ready()
        self.assertEqual(self.counters("memory.events")["oom_kill"], 0)

    def slow_devices(self, count, is_clean, topic):
        devices = []
        for number in range(count):
            device = rollout.Device(self.address, number, is_clean(number), tls=None)
            self.addCleanup(device.socket.close)
            device.send(0x82, b"\0\1" + prefixed(topic(number)) + b"\1")
            devices.append(device)
        for device in devices:
            device.expect(b"\x20\x02\0\0")
            device.expect(b"\x90\x03\0\1\1")
        return devices

    def test_rollout_reaches_every_slow_device(self):
        devices, image = self.slow_devices(1000, lambda number: number % 2, lambda _: "image"), os.urandom(384 << 10)
        with connect(address=self.address, user="fleet/maker") as maker:
            self.assertEqual(maker.publish("image", image), 0)
        time.sleep(10)
        self.report(f"{len(devices)} stalled downloads")
        rollout.download(devices, PATIENCE_SECONDS)
        self.assertEqual({(device.left, device.checksum) for device in devices}, {(0, zlib.crc32(image))})
        self.assert_survived()

    def test_backlog_of_devices_that_do_not_read_fills_the_sockets(self):
        # Each has its own topic, because the node keeps less of a broadcast in a socket.
        devices, payload = self.slow_devices(1000, lambda _: True, str), os.urandom(60 << 10)
        codes = []
        with connect(address=self.address, user="fleet/maker") as maker:
            while len(codes) - codes.count(0) < 20:
                self.assertLess(len(codes), 10 * len(devices), "the node refuses nothing")
                codes.append(maker.publish(str(len(codes) % len(devices)), payload))
        self.report(f"{codes.count(0)} messages for {len(devices)} stalled devices")
        self.assertGreater(self.counters("memory.stat")["sock"], 64 << 20)
        for device in devices:
            device.socket.close()
        self.assert_survived()
        wait_for("mosquitto_pub -t a -m b -q 1")

    def test_backlog_of_offline_sessions_is_delivered(self):
        topics, count, payload = [f"backlog/{number}" for number in range(20)], 256, os.urandom(64 << 10)
        for topic in topics:
            with connect(topic, self.address, clean=False) as client:
                self.assertEqual(client.subscribe(topic), 1)
        with connect(address=self.address) as client:
            for number in range(count):
                for topic in topics:
                    self.assertEqual(client.publish(topic, b"%d" % number + payload), 0)
        self.report(f"{len(topics) * count * len(payload) >> 20} MiB stored")
        for topic in topics:
            with connect(topic, self.address, clean=False) as client:
                for number in range(count):
                    self.assertTrue(client.receive().payload == b"%d" % number + payload, (topic, number))
        self.assert_survived()
