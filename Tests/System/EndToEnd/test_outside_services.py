"""Services written for other brokers, and the headers, proxies and secrets of outgoing requests."""

import base64
import select
import socket

import harness
from mock_server import Handler
from service_test import BAD_PASSWORD, NOT_AUTHORIZED, UNAVAILABLE, ServiceTest, saved_forms

ALLOW = (200, {"result": "allow"})
PASSWORD = 'p&q=+ "é%'
BASIC = "Basic " + base64.b64encode(b"ann:s3cret").decode()


class ProxyHandler(Handler):
    """Tunnels to `server.target`, whatever the request names."""

    def do_CONNECT(self):
        is_known = self.headers["Proxy-Authorization"] == BASIC
        self.server.requests.append(self.path)
        self.send_response(200 if is_known else 407)
        self.end_headers()
        self.close_connection = True
        with socket.create_connection(self.server.target) as target:
            peers = {target: self.connection, self.connection: target}
            while is_known and (ready := select.select(list(peers), [], [], 30)[0]) and (data := ready[0].recv(65536)):
                peers[ready[0]].sendall(data)


class OutsideServiceTests(ServiceTest):
    def use(self, url, **options):
        self.configure(authentication={"order": "http", "http": {"url": url, "timeout": "30s"} | options})

    def check_style(self, yes, no, field, publishing, reading, **options):
        """The service knows one user, who may publish to `up` and read `down/#`. It allows any `acc` 4."""
        def respond(request):
            asked = request.json or request.form
            if (asked["username"], asked["clientid"]) != ("acme/ann", "pump"):
                return no
            if request.path.startswith("/login?v=1"):
                return yes if asked["password"] == PASSWORD else no
            is_listed = (asked[field], asked["topic"]) in [(publishing, "up"), (reading, "down/#")]
            return yes if is_listed or asked[field] in (4, "4") else no
        server = self.server(respond)
        options["timeout"] = "4s"
        self.configure(authentication={"order": "http", "http": {"url": server.url + "/login?v=1"} | options},
                       authorisation={"http": {"url": server.url + "/acl"} | options}, tenancy={"fromUsername": True})
        for user, password in [("acme/ann", "wrong"), ("other/ann", PASSWORD), (None, None), ("acme/ann", b"\xff")]:
            self.assertEqual(self.node.login("pump", user=user, password=password), BAD_PASSWORD)
        with self.connect(self.node, "pump", user="acme/ann", password=PASSWORD) as client:
            self.assertEqual([client.publish("up"), client.publish("down/a")], [16, NOT_AUTHORIZED])
            for _ in range(2):
                self.assertEqual([client.subscribe("down/#"), client.subscribe("up")], [1, NOT_AUTHORIZED])
        server.respond = lambda _: (500, yes[1])
        self.assertEqual(self.login(), UNAVAILABLE)

    def test_services_for_emqx(self):
        allow, actions = (200, {"result": "allow", "is_superuser": False}), ("action", "publish", "subscribe")
        self.check_style(allow, (200, {"result": "deny"}), *actions, format="emqx")
        self.check_style((204, b""), (404, b""), *actions, format="emqx", encoding="query")
        self.check_style((200, b""), (400, b""), "access", "2", "1", format="emqx4")

    def test_services_for_mosquitto_go_auth(self):
        self.check_style((201, b""), (400, b""), "acc", 2, 1, format="goAuthStatus")
        self.check_style((200, {"Ok": True, "Error": ""}), (200, {"ok": False}), "acc", 2, 1, format="goAuthJSON")
        self.check_style((200, b"ok"), (200, b"not ok"), "acc", "2", "1", format="goAuthText", encoding="form")

    def test_an_unclear_answer_admits_nobody(self):
        server = self.server(None)
        for style, bodies in {
            "apus": [b'{"result":"allow","result":"deny"}', ALLOW[1] | {"user": ""}, ALLOW[1] | {"tenant": ""}],
            "emqx": [b"", {}, {"result": "ignore"}, ALLOW[1] | {"acl": 7}, ALLOW[1] | {"expire_at": 1},
                     ALLOW[1] | {"expire_at": 2e12}],
            "emqx4": [b"ignore", {"result": "deny"}],
            "goAuthStatus": [{"Ok": False}],
            "goAuthJSON": [b"ok", {}, {"ok": "true"}, {"ok": True, "Ok": False}],
            "goAuthText": [b"", b"okay"],
        }.items():
            self.use(server.url, format=style)
            for body in bodies:
                server.respond = lambda _, body=body: (200, body)
                self.assertNotEqual(self.login(user="ann", password="x"), 0, (style, body))

    def test_an_emqx_login_with_its_own_parameters_and_acl(self):
        acl = [{"permission": "allow", "action": "publish", "topic": "${username}"}]
        server = self.server(lambda _: (200, ALLOW[1] | {"is_superuser": True, "user": {"id": 7}, "acl": acl}))
        self.use(server.url, format="emqx", parameters=["login=${username}", "password", "site=north"])
        client = self.connect(self.node, user="ann", password="x")
        self.assertEqual(server.requests[0].json, {"login": "ann", "password": "x", "site": "north"})
        self.assertEqual([client.publish("ann"), client.publish("bob")], [16, NOT_AUTHORIZED])
        url = f"authorisation.http.url={server.url}"
        self.assert_check_fails("set authorisation.http.format", url, "authorisation.http.encoding=form")
        for item in ["a=${password}", "a=s3cret${topic}", "a=%u", "a=", "topic,topic"]:
            self.assert_check_fails(
                "the placeholders are", url, "authorisation.http.format=emqx", f"authorisation.http.parameters={item}")

    def post_event(self, **webhooks):
        """Configures webhooks, and waits until one of their requests has ended. Returns whether it was delivered."""
        def counts():
            metrics = self.node.metrics()
            return [metrics.get(f"apus_webhook_{name}_total", 0) for name in ("events_delivered", "requests_failed")]
        before = counts()
        self.configure(webhooks={"events": "connected", "batchDelay": "0s", "retryTime": "0s"} | webhooks,
                       authentication={"order": "anonymous"})
        self.login()
        harness.wait_until(lambda: sum(counts()) == sum(before) + len(webhooks["urls"]))
        return counts()[1] == before[1]

    def test_webhook_headers_and_files_as_people_save_them(self):
        certificate = self.cluster.certificate()
        first, second = self.server(lambda _: ALLOW, certificate), self.server(lambda _: ALLOW)
        texts = {"headersFile": f"# Comment\nX-Source: a:b\n[{second.url}]\nAuthorization: Key s3cret",
                 "basicAuthFile": "ann:s3cret", "secretFile": "s3cret" * 4,
                 "authorities": certificate.chain.read_text()}
        for form in saved_forms(""):
            files = {name: self.cluster.write(name, saved_forms(text)[form]) for name, text in texts.items()}
            self.assertTrue(self.post_event(urls=[first.url + "/a", second.url + "/b"], **files), form)
            for server, credentials in [(first, BASIC), (second, "Key s3cret")]:
                headers = server.requests.pop().headers
                self.assertEqual((headers.get_all("Authorization"), headers["X-Source"]), ([credentials], "a:b"))
            self.use(second.url, tokenFile=self.cluster.write("token", saved_forms("s3cret")[form]))
            self.login()
            self.assertIn("Bearer s3cret", [request.headers["Authorization"] for request in second.requests])
            second.requests.clear()

    def test_the_body_of_a_webhook_response_is_ignored(self):
        for response in [(200, b"x" * (2 << 20)), (200, b"x", {"Content-Length": 9, "Connection": "close"})]:
            self.assertTrue(self.post_event(urls=[self.server(lambda _, response=response: response).url]))

    def test_requests_go_through_the_configured_proxy(self):
        certificate = self.cluster.certificate()
        server, proxy = self.server(lambda _: ALLOW, certificate), self.server(lambda _: ALLOW)
        proxy.RequestHandlerClass, proxy.target = ProxyHandler, server.server_address
        known = proxy.url.replace("//", "//ann:s3cret@")
        self.use(server.url, proxy=known, authorities=certificate.chain)
        self.assertEqual((self.login(), proxy.requests), (0, [f"localhost:{server.server_port}"]))
        self.assertFalse(self.post_event(urls=[server.url], proxy=known), "the certificate is not trusted")
        self.assertFalse(self.post_event(urls=[server.url + "/b"], proxy=proxy.url, authorities=certificate.chain))
        self.assert_logged("the proxy responded with status 407")
        plain = self.server(lambda _: ALLOW)
        self.assertTrue(self.post_event(urls=[plain.url + "/a"], proxy=known))
        self.assertEqual((proxy.requests[-1].path, plain.requests), (plain.url + "/a", []))
        self.assertNotIn("s3cret", self.node.log)

    def test_secrets_are_not_printed(self):
        url = "https://localhost:8443/s3cret?key=s3cret"
        names = ["authentication.jwt.jwksURL", "authentication.http.url", "authorisation.http.url", "webhooks.urls"]
        settings = [f"{name}={url}" for name in names] + [
            "authentication.order=jwt,http", "webhooks.proxy=http://ann:s3cret@localhost:3128",
            "authentication.http.format=emqx", "authentication.http.parameters=username,key=s3cret"]
        done = harness.apus("serve", "--print-config", *(word for one in settings for word in ("--set", one)))
        self.assertEqual(done.stdout.count('"https://localhost:8443/<hidden>"'), 4, done.stderr)
        self.assertNotIn("s3cret", done.stdout + done.stderr)
        printed = self.cluster.write("printed", done.stdout)
        self.assertIn("replace <hidden>", harness.apus("check", "--config", printed).stderr)
        for setting in ["urls=htps://localhost/s3cret", "urls=localhost/s3cret", f"urls={url},s3cret", f"url={url}",
                        "urls=ftp://ann:s3cret/x@localhost", "proxy=ann:s3cret@localhost:1", f"timeout={url}",
                        "headers.X-Key=s3cret"]:
            self.assert_check_fails("webhooks", "webhooks." + setting)
        for text in ["s3cret", "Key s3cret: x", "A: s3creté", "Content-Length: 1", "A: s3cret\na: b", f"[{url}]", ""]:
            self.assert_check_fails("headers:", f"webhooks.headersFile={self.cluster.write('headers', text)}")
        self.assert_check_fails("USER:PASSWORD", f"webhooks.basicAuthFile={self.cluster.write('basic', 's3cret')}")
