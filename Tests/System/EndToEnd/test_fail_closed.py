"""Every source of a tenant, user or rules, with a value that is missing, empty, of the wrong type or unusable."""

import base64
import hashlib
import hmac
import itertools
import json
import subprocess
import unittest

import harness
from mock_server import MockServer

SECRET = "0123456789abcdef" * 4
MISSING = object()
WRONG_TYPES = [7, True, {"a": "b"}, [7]]
GOOD = {"user": "ann", "tenant": "acme", "rules": ["allow subscribe own"]}
BAD = {
    "tenant": [MISSING, None, "", " ", "North Water Ltd", "a/b", "\u212a", "x" * 65, ["acme", "other"], *WRONG_TYPES],
    "user": [MISSING, None, "", "a\nb", ["ann", "bob"], True, {"a": "b"}],
    "rules": [MISSING, None, "", [], [""], ["alow subscribe #"], ["allow subscribe a\ndefault allow"], *WRONG_TYPES],
}
MAP = {"North Water Ltd": "north", "Acme, Inc.": "acme"}


def token(claims):
    def encode(raw):
        return base64.urlsafe_b64encode(raw).rstrip(b"=").decode()

    signed = encode(b'{"alg":"HS256"}') + "." + encode(json.dumps(claims).encode())
    return signed + "." + encode(hmac.digest(SECRET.encode(), signed.encode(), "sha256"))


def changed(members, name, value):
    return {key: item for key, item in (members | {name: value}).items() if item is not MISSING}


class FailClosedTests(harness.ClusterTest):
    numbers = itertools.count()

    @classmethod
    def options(cls):
        cls.server, cls.authority = cls.cluster.certificate(), cls.cluster.certificate("authority")
        cls.secret = str(cls.cluster.write("secret", SECRET))
        digest = base64.b64encode(hashlib.pbkdf2_hmac("sha512", b"pw", bytes(12), 101)).decode()
        cls.hash = f"$7$101${'A' * 16}${digest}"
        users = ("ann", "acme/ann", "no tenant/ann", "/ann", "jos\u00e9")
        cls.passwords = str(cls.cluster.write("passwords", "".join(f"{user}:{cls.hash}\n" for user in users)))
        options = {"storage": "memory", "listeners.own.tenant": "own"}
        for name in ("tls", "own"):
            listener = {"kind": "tls", "address": "127.0.0.1:0", "certificates": cls.server.chain,
                        "keys": cls.server.key, "clientCertificate": "optional", "authorities": cls.authority.chain}
            options |= {f"listeners.{name}.{option}": value for option, value in listener.items()}
        return options

    def configure(self, order, tenancy=None, **authentication):
        self.node.config.write_text(
            json.dumps({"authentication": {"order": order} | authentication, "tenancy": tenancy or {}}))
        self.assertIn("users, rules and tenants", self.node.api("POST", "/reload").json["reloaded"])

    def certified(self, subject, listener="tls"):
        chain, key = self.cluster.directory / "device.crt", self.cluster.directory / "device.key"
        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-utf8",
             "-subj", subject, "-CA", self.authority.chain, "-CAkey", self.authority.key, "-out", chain,
             "-keyout", key], check=True, capture_output=True)
        context = harness.trusting(self.server)
        context.load_cert_chain(chain, key)
        return {"listener": listener, "tls": context}

    def expect(self, tenant, **login):
        """The login enters `tenant`, or with None is refused."""
        name = f"client-{next(self.numbers)}"
        with self.node.connect(name, **login) as client:
            self.assertIn(client.code, [0] if tenant else [0x86, 0x87, 0x88])
            if tenant:
                self.assertEqual(self.node.api("GET", f"/sessions/{name}?tenant={tenant}").status, 200)

    def expect_table(self, good, rows, login):
        """`good` has rules that allow only `own`. Each row spoils one member, which must leave no access."""
        self.expect("acme", **login(good))
        with self.node.connect(**login(good)) as client:
            self.assertEqual((client.subscribe("own"), client.subscribe("other")), (1, 0x87))
        for name, values in rows.items():
            for value in values:
                with self.subTest(name=name, value=value), self.node.connect(**login(changed(good, name, value))) as c:
                    self.assertTrue(c.code != 0 or (c.subscribe("own"), c.subscribe("other")) == (0x87, 0x87))

    def test_certificate_fields(self):
        for option, field in (("organization", "O"), ("organizationalUnit", "OU")):
            self.configure(["certificate", "anonymous"], {"fromCertificate": option})
            self.expect(None)
            for subject, listener, tenant in (
                    ("/{}=acme/CN=a", "tls", "acme"), ("/{}=acme/CN=other\\/a", "tls", "acme"),
                    ("/{}=North Water Ltd/CN=a", "tls", None), ("/{}=North Water Ltd/CN=acme\\/a", "own", None),
                    ("/CN=a", "tls", None), ("/CN=acme\\/a", "tls", None), ("/CN=acme\\/a", "own", "own"),
                    ("/{}= /CN=a", "tls", None), ("/{}=\u212a/CN=a", "tls", None), ("/{}=acme", "tls", None),
                    ("/{}=acme/CN=acme\\/", "tls", None), ("/{}=acme/CN=a\tb", "tls", None)):
                with self.subTest(subject=subject.format(field), listener=listener):
                    self.expect(tenant, **self.certified(subject.format(field), listener))
        harness.wait_until(lambda: "North Water Ltd" in self.node.log, "the log names the value")
        self.configure(["certificate", "anonymous"], certificateUser="alternativeName")
        self.expect(None, **self.certified("/CN=a"))

    def test_certificate_tenant_binds_every_method(self):
        self.node.api("PUT", "/users/ann", {"passwordHash": self.hash})
        self.node.api("PUT", "/users/ann?tenant=acme", {"passwordHash": self.hash})
        server = MockServer(lambda request: (200, {"result": "allow"}))
        self.addCleanup(server.close)
        good, bad = self.certified("/O=Acme, Inc./CN=a"), self.certified("/O=South Power GmbH/CN=a")
        for method, options, password in (
                ("anonymous", {}, "pw"), ("store", {}, "pw"), ("http", {"http": {"url": server.url}}, "pw"),
                ("jwt", {"jwt": {"secretFile": self.secret}}, token({"sub": "ann"})),
                ("password", {"passwordFile": self.passwords}, "pw")):
            with self.subTest(method):
                self.configure([method], {"fromCertificate": "organization", "map": MAP}, **options)
                self.expect("acme", user="ann", password=password, **good)
                self.expect(None, user="acme/ann", password=password, **bad)
                self.expect(None, user="ann", password=password)
        self.expect("acme", user="acme/ann", password="pw")
        self.expect(None, user="acme/ann", password="pw", **self.certified("/O=North Water Ltd/CN=a"))
        self.configure(["anonymous"], {"fromCertificate": "organization", "fallback": "guests"})
        self.expect(None, user="acme/eve")

    def test_map_and_fallback(self):
        tenancy, jwt = {"fromCertificate": "organization", "map": MAP}, {"secretFile": self.secret}
        for fallback in (None, "guests"):
            self.configure(["certificate", "jwt"], changed(tenancy, "fallback", fallback or MISSING), jwt=jwt)
            for value, tenant in (("North Water Ltd", "north"), ("north", fallback), ("north water ltd", fallback)):
                self.expect(tenant, **self.certified(f"/O={value}/CN=a"))
                self.expect(tenant, user="jwt", password=token({"sub": "a", "tenant": value}))
        kept, moved, guest = (self.connect(self.node, **self.certified(subject))
                              for subject in ("/O=North Water Ltd/CN=a", "/O=Acme, Inc./CN=a", "/CN=a"))
        self.configure(["certificate"], tenancy | {"map": ["North Water Ltd=north", "Acme, Inc.=other"]})
        self.assertEqual((moved.wait_closed(), guest.wait_closed(), kept.is_connected()), (0x87, 0x87, True))

    def test_map_requires_the_tenant_of_a_token_or_callback(self):
        server = MockServer(lambda request: (200, {"result": "allow"}))
        self.addCleanup(server.close)
        self.configure(["jwt", "http"], {"map": MAP}, jwt={"secretFile": self.secret}, http={"url": server.url})
        self.expect("acme", user="jwt", password=token({"sub": "a", "tenant": "Acme, Inc."}))
        self.expect(None, user="jwt", password=token({"sub": "a"}))
        self.expect(None, user="acme/ann", password="pw")

    def test_emptied_checks_cause_a_warning(self):
        jwt = dict.fromkeys(["tenantClaim", "rulesClaim", "issuer", "audience"], "")
        document = {"authentication": {"order": ["jwt"], "jwt": jwt | {"secretFile": self.secret}}}
        done = harness.apus("check", "--config", self.cluster.write("emptied.yml", json.dumps(document)))
        for name in jwt:
            self.assertIn(f"authentication.jwt.{name}: is empty", done.stdout + done.stderr)

    def test_user_names(self):
        self.configure(["password"], {"required": True}, passwordFile=self.passwords)
        for user, tenant in (("acme/ann", "acme"), ("ann", None), ("/ann", None), ("no tenant/ann", None), ("", None)):
            self.expect(tenant, user=user, password="pw")
        self.configure(["password"], {"unknown": "refuse"}, passwordFile=self.passwords)
        for user, tenant in (("jos\u00e9", "default"), ("jose\u0301", None), ("no tenant/ann", None)):
            self.expect(tenant, user=user, password="pw")

    def test_token_claims(self):
        for prefix, wrap in (("", dict), ("app.", lambda claims: {"sub": "x", "app": claims})):
            names = {f"{name}Claim": prefix + name for name in GOOD}
            self.configure(["jwt", "anonymous"], jwt={"secretFile": self.secret} | names)
            self.expect_table(GOOD, BAD, lambda claims, wrap=wrap: {"user": "jwt", "password": token(wrap(claims))})

    def test_unusable_callback_answers(self):
        server = MockServer(lambda request: (200, json.loads(request.json["password"])))
        self.addCleanup(server.close)
        fields = {f"{name}Field": name for name in GOOD}
        self.configure(["http", "anonymous"], http={"url": server.url} | fields)
        self.expect_table(
            GOOD | {"result": "allow"}, BAD | {"result": [MISSING, None, "", "maybe", *WRONG_TYPES]},
            lambda answer: {"user": "ann", "password": json.dumps(answer)})

    def test_unusable_options_stop_the_start(self):
        absent = str(self.cluster.directory / "no such file")
        for option in (
                "authentication.order", "authentication.anonymous", "authentication.certificateUser",
                "authentication.passwordFile", "authentication.banFile", "authorisation.file", "authorisation.format",
                "authorisation.http.url", "tenancy.fromUsername", "tenancy.fromCertificate", "tenancy.map",
                "tenancy.map.Acme", "tenancy.fallback", "tenancy.required", "tenancy.unknown", "listeners.tcp.tenant"):
            for value in (None, {}, ["a", "b"], absent):
                document = value
                for name in reversed(option.split(".")):
                    document = {name: document}
                with self.subTest(option=option, value=value):
                    done = harness.apus("check", "--config", self.cluster.write("bad.yml", json.dumps(document)))
                    self.assertGreater(done.returncode, 0, done.stdout)


class RevocationTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        return {"log.events": "info", "tenancy.unknown": "refuse", "tenantDefaults.EventTopicsEnabled": True}

    def test_tenant_key_cannot_undo_the_administrators_records(self):
        key = self.node.api("POST", "/keys", {"name": "k", "role": "admin", "tenant": "acme"}).json["key"]
        self.node.api("POST", "/bans?tenant=acme", {"client": "pump", "reason": "floods"})
        self.node.api("POST", "/import/bans?tenant=acme", {"bans": [{"user": "eve"}]})
        self.node.api("PUT", "/rules?tenant=acme", {"text": "default deny\n"})
        self.node.restart()
        short, rules = {"client": "pump", "durationSeconds": 1}, {"text": "default allow\n"}
        for caller, status, method, path, body in (
                (key, 403, "DELETE", "/bans?client=pump", None), (key, 403, "DELETE", "/bans?user=eve", None),
                (key, 403, "POST", "/bans", short),
                (key, 403, "POST", "/import/bans", {"bans": [{"user": "a"}, short]}),
                (key, 404, "DELETE", "/bans?user=a", None),
                (key, 403, "PUT", "/rules", rules | {"locked": False}), (key, 403, "DELETE", "/rules", None),
                (key, 403, "PUT", "/tenants/acme", {}), (key, 403, "DELETE", "/tenants/acme?purge=true", None),
                (key, 200, "POST", "/import/bans", {"bans": [{"user": "a"}, {"user": "a"}]}),
                (key, 200, "POST", "/bans", {"user": "a"}), (key, 204, "DELETE", "/bans?user=a", None),
                (None, 204, "DELETE", "/bans?tenant=acme&user=eve", None),
                (None, 200, "PUT", "/rules?tenant=acme", rules | {"locked": False}),
                (key, 200, "PUT", "/rules", rules), (key, 204, "DELETE", "/rules", None)):
            self.assertEqual(self.node.api(method, path, body, key=caller).status, status, (method, path, body))
        (ban,) = self.node.api("GET", "/bans", key=key).json["items"]
        self.assertEqual((ban["locked"], ban["reason"]), (True, "floods"))

    def test_credentials_reach_no_log_event_or_trace(self):
        jwt, opaque, key = token({"sub": "a"}), "Ab3" * 20, "apus_" + "5e" * 32
        trace = self.node.api("POST", "/traces", {"address": "127.0.0.1"}).json["id"]
        watcher = self.connect(self.node)
        watcher.subscribe("$SYS/events/connected/+")
        self.assertEqual(self.node.login("pump", user=jwt), 0)
        while b'"pump"' not in (event := watcher.receive().payload):
            pass
        self.assertEqual(self.node.login(jwt), 0)
        self.assertNotEqual(self.node.login("refused", user="unknown/" + opaque), 0)
        self.node.api("DELETE", f"/keys/{key}")
        harness.wait_until(lambda: "/keys/[hidden]" in self.node.log and "client='refused'" in self.node.log)
        for text in (self.node.log, event.decode(), self.node.api("GET", f"/traces/{trace}").text):
            self.assertIn("[hidden]", text)
            for secret in (jwt.split(".")[2], opaque, key):
                self.assertNotIn(secret, text)


if __name__ == "__main__":
    unittest.main()
