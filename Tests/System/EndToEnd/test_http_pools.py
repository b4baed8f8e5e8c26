"""Large connection pools from one address, as behind a load balancer, and what proxies do to requests."""

import asyncio
import json
import re
import resource
import socket
import time

import harness

POOL = 2_000


class PoolTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        return harness.UNTIMED

    def open(self):
        host, port = self.node.listeners["http"].rsplit(":", 1)
        return self.enterContext(socket.create_connection((host, int(port)), harness.PATIENCE_SECONDS))

    async def publish(self, count):
        """Like an HTTP library, it opens a new connection only when it was told to close the last."""
        host, port = self.node.listeners["http"].rsplit(":", 1)
        body = json.dumps({"topic": "orders", "payload": "1"})
        head = "POST /api/v1/publish HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
        statuses, writer = [], None
        for _ in range(count):
            if writer is None:
                reader, writer = await asyncio.open_connection(host, port)
            writer.write(f"{head}Content-Length: {len(body)}\r\n\r\n{body}".encode())
            response = (await reader.readuntil(b"\r\n\r\n")).lower()
            await reader.readexactly(int(re.search(rb"content-length: (\d+)", response)[1]))
            statuses.append(int(response.split()[1]))
            if b"connection: close" in response:
                writer = writer.close()
            await asyncio.sleep(0.05)
        if writer:
            writer.close()
        return statuses

    def run_pool(self):
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        if most < 2 * POOL:
            self.skipTest(f"raise ulimit -Hn to {2 * POOL}")
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))

        async def run():
            return await asyncio.gather(*(self.publish(3) for _ in range(POOL)))
        return [status for statuses in asyncio.run(run()) for status in statuses]

    def test_each_request_of_a_pool_gets_a_response(self):
        self.assertEqual(len(self.run_pool()), 3 * POOL)
        self.assertEqual(self.node.metrics()["apus_http_connections_evicted_total"], 0)

    def test_a_pool_cuts_no_download(self):
        payload = "f" * 6_000_000
        self.connect(self.node, "uploader").publish("firmware", payload, retain=True)
        download = self.open()
        download.sendall(b"GET /api/v1/retained/firmware HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
        first = download.recv(1_000)
        self.run_pool()
        body = (first + download.makefile("rb").read()).partition(b"\r\n\r\n")[2]
        self.assertEqual(json.loads(body)["payload"], payload)

    def test_a_slow_upload_gets_its_refusal(self):
        upload = self.open()
        upload.sendall(b"POST /api/v1/unknown HTTP/1.1\r\nHost: localhost\r\nContent-Length: 25000\r\n\r\n")
        for _ in range(25):
            upload.sendall(bytes(1_000))
            time.sleep(0.1)
        self.assertTrue(upload.recv(100).startswith(b"HTTP/1.1 404"))

    def test_if_match_takes_weak_tags_and_lists(self):
        tag = self.node.api("PUT", "/tenants/proxied", {}).headers["etag"]
        for form in "W/{}", '"99999", {}', '{},W/"99999"':
            stale = {"If-Match": form.format(tag)}
            response = self.node.api("PUT", "/tenants/proxied", {}, headers=stale)
            self.assertEqual(response.status, 200, form)
            tag = response.headers["etag"]
            self.assertEqual(self.node.api("PUT", "/tenants/proxied", {}, headers=stale).status, 412, form)
