"""The HTTP client of callbacks, key sets, `apus ctl` and `apus health`, against mock servers."""

import concurrent.futures
import itertools
import os
import socket
import subprocess
import threading

import harness
from mock_server import Handler, MockServer

ALLOW = (200, {"result": "allow"})
UNAVAILABLE = 0x88
PROXY_VARIABLES = ["http_proxy", "https_proxy", "all_proxy", "HTTPS_PROXY", "ALL_PROXY"]


class ClosingHandler(Handler):
    """Answers the first request of a connection, and closes the connection when the second arrives."""

    has_answered = False

    def do_POST(self):
        if self.has_answered:
            self.rfile.read(int(self.headers["Content-Length"]))
            self.server.closed_count += 1
            self.close_connection = True
        else:
            self.has_answered = True
            super().do_POST()


class HTTPClientTests(harness.ClusterTest):
    numbers = itertools.count()

    def server(self, respond=lambda _: ALLOW, certificate=None):
        server = MockServer(respond, certificate)
        self.addCleanup(server.close)
        return server

    def start(self, url, environment=None, further=None, **options):
        """Starts a node whose login callback is `url`, with further options of that callback."""
        options = {f"authentication.http.{name}": value for name, value in {"timeout": "30s", **options}.items()}
        node = self.cluster.add_node(
            {"authentication.order": "http", "authentication.http.url": url, "tenancy.fromUsername": True}
            | options | (further or {}))
        node.environment |= environment or {}
        self.addCleanup(node.kill)
        node.start()
        return node

    def certificate(self, names):
        files = self.cluster.certificate(f"named-{next(self.numbers)}")
        subprocess.run(
            ["openssl", "req", "-x509", "-key", files.key, "-days", "2", "-subj", "/CN=localhost",
             "-addext", f"subjectAltName={names}", "-out", files.chain], check=True, capture_output=True)
        return files

    def assert_refused(self, node, reason):
        self.assertEqual(node.login(f"client-{next(self.numbers)}"), UNAVAILABLE)
        harness.wait_until(lambda: reason in node.log.replace("\\'", "'"), f"the log says: {reason}")

    def assert_ctl_fails(self, code, text, url, *arguments):
        done = harness.apus("ctl", *(arguments or ["whoami"]), "--url", url)
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertIn(text, done.stderr)

    def test_a_certificate_for_an_address_is_not_valid_for_a_name(self):
        certificate = self.certificate("IP:127.0.0.1")
        server = self.server(certificate=certificate)
        by_address = server.url.replace("localhost", "127.0.0.1")
        self.assert_refused(self.start(server.url, authorities=certificate.chain), "certificate is for another name")
        trusting = ["whoami", "--ca-file", certificate.chain]
        self.assert_ctl_fails(2, "for another name", server.url, *trusting)
        self.assert_ctl_fails(2, "for another name", by_address, *trusting, "--server-name", "mq.example.org")
        self.assertEqual(server.requests, [])
        self.assertEqual(self.start(by_address, authorities=certificate.chain).login(), 0)

    def test_server_name_selects_the_certificate_but_not_the_address_or_host_header(self):
        certificate = self.certificate("DNS:mq.invalid")
        server = self.server(certificate=certificate)
        arguments = ["whoami", "--json", "--ca-file", certificate.chain, "--server-name"]
        done = harness.apus("ctl", *arguments, "mq.invalid", "--url", server.url)
        self.assertEqual(done.returncode, 0, done.stderr)
        for name in ["mq.invalid/x?", "a@mq.invalid", "mq.invalid\r\nX: y", ""]:
            self.assert_ctl_fails(64, "--server-name must be", server.url, *arguments, name)
        self.assertEqual([request.headers["Host"] for request in server.requests], [f"localhost:{server.server_port}"])

    def test_a_failed_handshake_names_the_cause_and_the_option(self):
        server = self.server(certificate=self.cluster.certificate())
        node = self.start(server.url + "/?token=hidden", authorities=self.cluster.certificate("other").chain)
        self.assert_refused(node, "is not trusted (self-signed certificate); see authentication.http.authorities")
        self.assertNotIn("hidden", node.log)
        self.assert_ctl_fails(2, "does not use TLS", self.node.url.replace("http:", "https:"))

    def test_a_request_is_repeated_if_a_reused_connection_closes(self):
        server = self.server()
        server.RequestHandlerClass, server.closed_count = ClosingHandler, 0
        node = self.start(server.url)
        self.assertEqual([node.login(f"device-{number}") for number in range(10)], [0] * 10)
        self.assertGreater(server.closed_count, 0)

    def test_ctl_never_repeats_a_request(self):
        def close(_):
            raise ConnectionAbortedError
        server = self.server(close)
        self.assert_ctl_fails(3, "the request may still take effect", server.url, "publish", "a", "b")
        self.assertEqual(len(server.requests), 1)

    def test_a_request_waits_for_a_connection_as_long_as_its_timeout_allows(self):
        release = threading.Event()
        server = self.server(lambda _: release.wait(30) and ALLOW)
        node = self.start(server.url, further={"listeners.tcp.connectTimeout": "60s"}, connections=1)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            logins = [pool.submit(node.login, f"patient-{number}", timeout=60) for number in range(3)]
            harness.wait_until(lambda: server.requests)
            # Beyond the 10 s that HTTP clients commonly allow for getting a connection.
            ended, _ = concurrent.futures.wait(logins, timeout=11)
            self.assertEqual((len(ended), len(server.requests)), (0, 1))
            release.set()
            self.assertEqual([login.result() for login in logins], [0] * 3)

    def test_waiting_requests_time_out(self):
        node = self.start(self.server(lambda _: None).url, connections=1, timeout="500ms")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.assertEqual(list(pool.map(node.login, "abcd")), [UNAVAILABLE] * 4)
        harness.wait_until(lambda: "no complete response within the timeout" in node.log)

    def test_a_tenant_whose_requests_hang_leaves_connections_to_others(self):
        release = threading.Event()
        server = self.server(lambda request: (request.json["tenant"] == "quiet" or release.wait(30)) and ALLOW)
        node = self.start(server.url, connections=8)
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            logins = [pool.submit(node.login, f"slow-{number}", user="acme/ann") for number in range(12)]
            harness.wait_until(lambda: len(server.requests) == 7)
            self.assertEqual(node.login("other", user="quiet/bob"), 0)
            self.assertEqual(len(server.requests), 8)
            release.set()
            self.assertEqual([login.result() for login in logins], [0] * 12)

    def test_no_request_is_sent_for_a_closed_connection(self):
        release = threading.Event()
        server = self.server(lambda _: release.wait(30) and ALLOW)
        node = self.start(server.url, further={"listeners.tcp.connectTimeout": "1s"}, connections=1)
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            concurrent.futures.wait([pool.submit(node.login, name) for name in "abcd"])
        release.set()
        harness.wait_until(lambda: node.login("later") == 0)
        self.assertEqual({request.json["clientID"] for request in server.requests[1:]}, {"later"})

    def test_failures_of_one_tenant_and_long_requests_do_not_suspend_others(self):
        server = self.server(lambda request: (503, b"") if request.json["tenant"] == "acme" else ALLOW)
        node = self.start(server.url)
        self.assertEqual({node.login(f"long-{number}", password=b"\1" * 20_000) for number in range(6)}, {0x86})
        self.assertEqual(server.requests, [])
        self.assertEqual({node.login(f"bad-{number}", user="acme/ann") for number in range(6)}, {UNAVAILABLE})
        harness.wait_until(lambda: "suspending requests of tenant" in node.log)
        self.assertEqual(node.login("other", user="quiet/bob"), 0)

    def test_a_hanging_server_does_not_delay_another(self):
        logins, actions = self.server(), self.server()
        node = self.start(logins.url, further={"authorisation.http.url": actions.url}, connections=1)
        client = self.connect(node, "established")
        release = threading.Event()
        logins.respond = lambda _: release.wait(30) and ALLOW
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiting = [pool.submit(node.login, name) for name in "ab"]
            harness.wait_until(lambda: len(logins.requests) == 2)
            self.assertEqual(client.publish("asks/the/other/server"), 16)
            self.assertFalse(any(login.done() for login in waiting))
            release.set()

    def test_an_idle_client_releases_its_thread_and_connections_and_starts_again(self):
        def thread_count():
            return len(os.listdir(f"/proc/{node.process.pid}/task"))
        handlers = []
        server = self.server(lambda _: handlers.append(threading.current_thread()) or ALLOW)
        node = self.start(server.url)
        self.assertEqual(node.login("first"), 0)
        threads = thread_count()
        harness.wait_until(lambda: thread_count() < threads, "the thread ends")
        harness.wait_until(lambda: not handlers[0].is_alive(), "the connection ends")
        self.assertEqual(node.login("second"), 0)

    def test_proxy_variables_are_ignored(self):
        certificate = self.cluster.certificate()
        proxy, plain, secure = self.server(), self.server(), self.server(certificate=certificate)
        environment = dict.fromkeys(PROXY_VARIABLES, proxy.url) | {"no_proxy": "", "NO_PROXY": ""}
        for server in (plain, secure):
            self.assertEqual(self.start(server.url, environment, authorities=certificate.chain).login(), 0)
            self.assertEqual(harness.apus("health", "--url", server.url, environment=environment).returncode, 0)
            self.assertEqual(len(server.requests), 2)
        self.assertEqual(proxy.requests, [])

    def test_redirects_are_not_followed(self):
        target = self.server()
        server = self.server(lambda _: (307, b"", {"Location": target.url}))
        self.assert_ctl_fails(2, "HTTP 307", server.url)
        self.assertEqual(harness.apus("health", "--url", server.url).returncode, 1)
        self.assertEqual(target.requests, [])

    def test_long_headers_fail_the_request(self):
        server = self.server(lambda _: (*ALLOW, {f"X-{number}": "x" * 1000 for number in range(100)}))
        self.assert_refused(self.start(server.url), "headers are longer than 81920 bytes")

    def test_a_request_has_only_the_expected_headers_and_keeps_its_path(self):
        server = self.server()
        self.assertEqual(self.start(server.url + "/a/../b?c=%0d%0a").login(password="x" * 60_000), 0)
        [request] = server.requests
        self.assertEqual(request.path, "/a/../b?c=%0d%0a")
        self.assertCountEqual(request.headers.keys(), ["Host", "User-Agent", "Content-Type", "Content-Length"])

    def test_arguments_of_ctl_stay_within_their_part_of_the_url(self):
        server = self.server()
        harness.apus("ctl", "clients", "show", "../é ?\r\nX: y", "--tenant", "a&b=#", "--url", server.url)
        self.assertEqual(
            server.requests[0].path, "/api/v1/sessions/%2E%2E%2F%C3%A9%20%3F%0D%0AX%3A%20y?tenant=a%26b%3D%23")
        self.assert_ctl_fails(64, "is neither", "http://localhost%0d%0aX:1")

    def test_exit_code_of_ctl_tells_whether_the_server_accepted_the_connection(self):
        path = self.cluster.directory / "silent.socket"
        with socket.socket() as tcp, socket.socket(socket.AF_UNIX) as local:
            tcp.bind(("127.0.0.1", 0))
            local.bind(str(path))
            address = f"127.0.0.1:{tcp.getsockname()[1]}"
            urls = [f"http://{address}", f"https://{address}", f"unix:{path}"]
            for url in urls:
                self.assert_ctl_fails(2, "Connection refused", url)
            tcp.listen()
            local.listen()
            for url in urls:
                self.assert_ctl_fails(3, "timed out after 1 s", url, "whoami", "--timeout", "1")

    def test_ctl_explains_an_unusable_client_certificate(self):
        server = self.server(certificate=(trusted := self.cluster.certificate()))
        own, other = self.cluster.certificate("own"), self.cluster.certificate("other")
        mixed = self.cluster.write("mixed.pem", own.chain.read_text() + other.key.read_text())
        for path, text in [(own.chain, "no unencrypted private key"), (own.key, "no certificate"),
                           (mixed, "is not that of its first certificate")]:
            self.assert_ctl_fails(64, text, server.url, "whoami", "--ca-file", trusted.chain, "--cert-file", path)
