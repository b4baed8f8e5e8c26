"""The Compose project, started as the manual says."""

import json
import unittest

import engine
from guest import printed, shell, wait_for
from load import Load

COMPOSE = "docker compose -f Packaging/container/compose.yaml"


class ComposeTest(unittest.TestCase):
    def test_killed_node_loses_no_acknowledged_message_and_returns_with_a_new_address(self):
        self.enterContext(engine.docker())
        engine.import_program("haproxy:3.2", "/usr/sbin/haproxy", "-db", "-f", "/usr/local/etc/haproxy/haproxy.cfg")
        self.addCleanup(shell, f"{COMPOSE} logs >/var/log/compose.log; {COMPOSE} down --volumes --timeout 0")
        shell("export PROGRAMS_FROM=host; " + printed("up --build"))
        for number in (1, 2, 3):
            engine.wait_until_healthy(f"apus-apus{number}-1")
        status = printed("exec apus1")
        wait_for(status, "tolerates 1 failure")
        wait_for(printed("mosquitto_pub"))

        load = self.enterContext(Load("127.0.0.1:1883"))
        load.wait_for_progress()
        address = shell("docker exec apus-apus1-1 hostname -i")
        shell("docker kill apus-apus1-1")
        proxy_view = "docker logs apus-haproxy-1 2>/dev/null | grep -E 'mqtt/apus1 .*(UP|DOWN)' | tail -n 1"
        wait_for(proxy_view, "DOWN")
        load.wait_for_progress()

        shell(f"docker run -d --name other --network apus_default --ip {address} debian:bookworm-slim sleep inf")
        self.addCleanup(shell, "docker rm --force other")
        shell("docker start apus-apus1-1")
        engine.wait_until_healthy("apus-apus1-1")
        wait_for(status, "tolerates 1 failure")
        wait_for(proxy_view, "UP")
        self.assertEqual(len(json.loads(shell(status + " --json"))["nodes"]), 3)
        load.verify()
