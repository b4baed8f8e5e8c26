"""Logins with JSON Web Tokens made by PyJWT."""

import base64
import hashlib
import hmac
import json
import time

import harness
import jwt
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from mock_server import MockServer

SECRET = "0123456789abcdef" * 4
RSA = rsa.generate_private_key(65537, 2048)
P256, P384, P521 = (ec.generate_private_key(curve()) for curve in (ec.SECP256R1, ec.SECP384R1, ec.SECP521R1))
EDWARDS = ed25519.Ed25519PrivateKey.generate()
STRANGER = ec.generate_private_key(ec.SECP256R1())
BAD_PASSWORD, NOT_AUTHORIZED, UNAVAILABLE = 0x86, 0x87, 0x88


def pem(key):
    return key.public_key().public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)


def web_key(key, algorithm, kid):
    return jwt.get_algorithm_by_name(algorithm).to_jwk(key.public_key(), as_dict=True) | {"kid": kid}


def claims(**changes):
    """A claim that is None is omitted."""
    return {k: v for k, v in ({"sub": "ann", "aud": "apus", "iss": "idp"} | changes).items() if v is not None}


def token(key=SECRET, algorithm="HS256", kid=None, **changes):
    return jwt.encode(claims(**changes), key, algorithm, headers={"kid": kid} if kid else None)


def handmade(header, body, secret=None):
    """Signs with HMAC-SHA256 what PyJWT would refuse to."""
    def encode(data):
        return base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).rstrip(b"=")
    signed = encode(header) + b"." + encode(body)
    return signed + b"." + encode(hmac.digest(secret or SECRET.encode(), signed, hashlib.sha256))


class KeyFileTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        write = cls.cluster.write
        harness.apus("passwd", cls.cluster.directory / "passwords", "bob", stdin="secret\n")
        return {
            "authentication.order": ["password", "jwt", "anonymous"],
            "authentication.passwordFile": cls.cluster.directory / "passwords",
            "authentication.jwt.secretFile": write("secret", SECRET + "\n"),
            "authentication.jwt.publicKeyFiles": [
                write("rsa.pem", pem(RSA)), write("curves.pem", pem(P256) + pem(P384) + pem(EDWARDS)),
                write("keys.json", json.dumps({"keys": [web_key(P521, "ES512", "large")]}))],
            "authentication.jwt.audience": "apus",
            "authentication.jwt.issuer": "idp",
            "tenantDefaults.QueueQoS0Offline": True,
            "authorisation.file": write("rules", "deny publish,subscribe plant/secret/#\ndefault allow\n"),
        }

    def test_each_algorithm_logs_in(self):
        keys = {"HS256": SECRET, "HS384": SECRET, "HS512": SECRET, "RS256": RSA, "RS512": RSA, "PS256": RSA,
                "ES256": P256, "ES384": P384, "ES512": P521, "EdDSA": EDWARDS}
        for algorithm, key in keys.items():
            with self.subTest(algorithm):
                self.assertEqual(self.node.login(password=token(key, algorithm)), 0)
        self.assertEqual(self.node.login("old", user="any", password=token(), version=4), 0)
        self.assertEqual(self.node.login(password=token(aud=["other", "apus"], exp=1e300, extra={"a": [1]})), 0)

    def test_other_methods_keep_working(self):
        self.assertEqual(self.node.login(user="bob", password="secret"), 0)
        self.assertEqual(self.node.login(user="bob", password="wrong"), BAD_PASSWORD)
        self.assertEqual(self.node.login(user="nobody", password="wrong"), BAD_PASSWORD)
        self.assertEqual(self.node.login(), 0)

    def test_bad_tokens_are_refused(self):
        header, body, signature = token().split(".")
        tokens = {
            "alg none": token(None, "none"),
            "alg None with a signature": handmade({"alg": "None"}, claims()),
            "no algorithm": handmade({"typ": "JWT"}, claims()),
            "public key as secret": handmade({"alg": "HS256"}, claims(), pem(RSA)),
            "HMAC labelled as RSA": handmade({"alg": "RS256"}, claims()),
            "wrong secret": token("x" * 64),
            "wrong key": token(STRANGER, "ES256"),
            "key in the header": jwt.encode(claims(), STRANGER, "ES256", {"jwk": web_key(STRANGER, "ES256", "k")}),
            "changed claims": ".".join([header, token(sub="root").split(".")[1], signature]),
            "no signature": f"{header}.{body}.",
            "wrong audience": token(aud="other"),
            "no audience": token(aud=None),
            "wrong issuer": token(iss="other"),
            "no issuer": token(iss=None),
            "expired": token(exp=time.time() - 1),
            "expired long ago": token(exp=-1e300),
            "expiry as text": token(exp="never"),
            "not valid yet": token(nbf=time.time() + 600),
            "no user": token(sub=None),
            "rules of another type": token(rules={"allow": "#"}),
            "critical extension": handmade({"alg": "HS256", "crit": ["x"], "x": 1e300}, claims()),
            "claims that are no object": handmade({"alg": "HS256"}, b"[]"),
            "deep header": handmade(b'{"alg":"HS256","x":' + b"[" * 40000, claims()),
            "binary": b"ey\xff.\x00.\xfe",
        }
        for name, bad in tokens.items():
            with self.subTest(name):
                self.assertEqual(self.node.login(password=bad), BAD_PASSWORD)
        for changes in [{"tenant": "a/b"}, {"sub": "a\nb"}, {"rules": ["alow publish #"]},
                        {"rules": ["allow publish a\ndefault allow"]}, {"rules": ["allow publish a"] * 1025}]:
            with self.subTest(str(changes)[:40]):
                self.assertEqual(self.node.login(password=token(**changes)), NOT_AUTHORIZED)
        self.assertNotIn(body, self.node.log)

    def test_claims_give_tenant_and_user(self):
        rules = ["allow publish,subscribe %t/%u"]
        acme = self.connect(self.node, "c", user="other/root", password=token(tenant="acme", rules=rules))
        plain = self.connect(self.node, "c", password=token(sub="acme/ann"))
        self.assertEqual((acme.subscribe("acme/ann"), plain.subscribe("acme/ann")), (1, 1))
        acme.publish("acme/ann", "x")
        self.assertEqual(acme.receive().payload, b"x")
        self.assertEqual(plain.pending(), [])

    def test_rules_of_a_token_only_narrow(self):
        client = self.connect(self.node, password=token(rules=["allow publish,subscribe plant/#"]))
        self.assertEqual(client.subscribe("plant/#"), 1)
        self.assertEqual(client.publish("plant/a"), 0)
        for topic in ["office/a", "plant/secret/a"]:
            self.assertEqual((client.publish(topic), client.subscribe(topic)), (NOT_AUTHORIZED, NOT_AUTHORIZED))
        self.assertEqual(self.connect(self.node, password=token(rules=[])).publish("a"), NOT_AUTHORIZED)
        bound = token(rules=["allow connect client=pump-7", "deny connect"])
        self.assertEqual([self.node.login(name, password=bound) for name in ["pump-7", "pump-8"]], [0, NOT_AUTHORIZED])

    def test_a_narrower_token_does_not_get_what_its_session_subscribed_to(self):
        with self.connect(self.node, "kept", password=token(), clean=False) as first:
            first.subscribe("kept/#")
        publisher = self.connect(self.node)
        publisher.publish("kept/closed")
        publisher.publish("kept/open")
        second = self.connect(self.node, "kept", password=token(rules=["allow subscribe kept/open"]), clean=False)
        self.assertEqual(second.receive().topic, "kept/open")

    def test_expiry_disconnects_and_publishes_the_will(self):
        watcher = self.connect(self.node, password=token(exp=time.time() + 3600))
        watcher.subscribe("gone")
        expiry = time.time() + 2
        client = self.connect(self.node, password=token(exp=expiry), will=("gone", "x"))
        self.assertEqual(client.wait_closed(), NOT_AUTHORIZED)
        self.assertGreater(time.time(), expiry - 0.05)
        self.assertEqual(watcher.receive().payload, b"x")
        harness.wait_until(lambda: "LOGIN_EXPIRED" in self.node.log)

    def test_a_refused_token_is_booked_to_its_tenant_only_if_its_signature_is_valid(self):
        refused = {"late": token(tenant="acme", exp=1), "foreign": token(tenant="acme", aud="other"),
                   "forged": token("f" * 64, tenant="acme", exp=1)}
        for name, password in refused.items():
            self.assertEqual(self.node.login(name, password=password), BAD_PASSWORD)

        def booked():
            items = self.node.api("GET", "/refusals").json["items"]
            found = {one.get("clientID"): (one["tenant"], one.get("user")) for one in items}
            return refused.keys() <= found.keys() and found
        found = harness.wait_until(booked)
        self.assertEqual([found["late"], found["foreign"]], [("acme", "ann")] * 2)
        self.assertNotEqual(found["forged"][0], "acme")

    def test_a_denied_will_is_not_published_after_a_crash(self):
        for topic in ["wills/closed", "wills/open"]:
            self.connect(self.node, topic[6:], password=token(rules=["allow publish wills/open"]), will=(topic, "x"))
        with self.connect(self.node, "reader", clean=False) as reader:
            reader.subscribe("wills/#")
        self.node.kill()
        self.node.start()
        reader = self.connect(self.node, "reader", clean=False)
        self.assertEqual(reader.receive().topic, "wills/open")
        self.assertEqual(reader.pending(), [])

    def test_a_new_secret_disconnects_only_the_clients_of_the_old_one(self):
        old, other = self.connect(self.node, password=token()), self.connect(self.node, password=token(RSA, "RS256"))
        self.addCleanup(harness.wait_until, lambda: self.node.login(password=token()) == 0)
        self.addCleanup(self.node.reload)
        self.addCleanup(self.cluster.write, "secret", SECRET)
        self.cluster.write("secret", "short")
        self.node.reload()
        harness.wait_until(lambda: "needs at least 32" in self.node.log)
        self.assertTrue(old.is_connected())
        self.cluster.write("secret", "y" * 32)
        self.node.reload()
        self.assertEqual(old.wait_closed(), NOT_AUTHORIZED)
        self.assertTrue(other.is_connected())
        self.assertEqual([self.node.login(password=token(key)) for key in ["y" * 32, SECRET]], [0, BAD_PASSWORD])

    def test_check_explains_bad_options(self):
        write = self.cluster.write
        private = RSA.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
        for name, value, message in [
            ("secretFile", write("short", "abc"), "needs at least 32"),
            ("secretFile", write("public", pem(RSA)), "not a shared secret"),
            ("publicKeyFiles", write("private", private), "holds a private key"),
            ("publicKeyFiles", write("weak", pem(rsa.generate_private_key(65537, 1024))), "2048 bits"),
            ("publicKeyFiles", write("damaged", pem(RSA) + pem(P256)[:90]), "not a supported public key"),
            ("publicKeyFiles", write("set", '{"keys": [{"kty": "rsa", "kid": "k"}]}'), "skipped key 'k'"),
            ("jwksURL", "keys.json", "must be a URL"),
            ("issuer", "idp", "set secretFile, publicKeyFiles or jwksURL"),
        ]:
            with self.subTest(message):
                done = harness.apus(
                    "check", "--set", "authentication.order=jwt", "--set", f"authentication.jwt.{name}={value}")
                self.assertEqual(done.returncode, 1)
                self.assertIn(message, done.stderr)


class KeySetTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        certificate = cls.cluster.certificate()
        cls.server = MockServer(lambda _: (200, {"keys": []}), certificate)
        cls.addClassCleanup(cls.server.close)
        return {"authentication.order": "jwt", "authentication.jwt.jwksURL": cls.server.url + "/keys",
                "authentication.jwt.authorities": certificate.chain}

    def serve(self, *keys):
        self.server.respond = lambda _: (200, {"keys": keys})

    def login(self, *arguments):
        return self.node.login(password=token(*arguments, aud=None))

    def test_rotation_and_outage(self):
        secret = {"kty": "oct", "kid": "secret", "k": base64.urlsafe_b64encode(SECRET.encode()).decode()}
        self.serve({"kty": "future"}, 7, secret, web_key(RSA, "RS256", "first") | {"alg": "RS256"})
        # A fetch of the previous set may still be running, and a login waits only for that one.
        harness.wait_until(lambda: self.login(RSA, "RS256", "first") == 0)
        established = self.connect(self.node, password=token(RSA, "RS256", "first", aud=None))
        self.assertEqual(self.login(SECRET, "HS256", "secret"), BAD_PASSWORD)
        self.assertEqual(self.login(RSA, "PS256", "first"), BAD_PASSWORD)
        self.assertEqual(self.node.login(password=token(RSA, "RS256", "first")), BAD_PASSWORD, "foreign audience")

        self.serve(web_key(P256, "ES256", "second"))
        self.assertEqual(self.login(P256, "ES256", "second"), 0)
        self.assertEqual(self.login(RSA, "RS256", "first"), BAD_PASSWORD)

        self.server.respond = lambda _: (200, b"<html>")
        self.node.reload()
        self.assertEqual(self.login(P384, "ES384", "third"), UNAVAILABLE)
        self.assertEqual(self.login(P256, "ES256", "second"), 0)
        self.assertTrue(established.is_connected())
        harness.wait_until(lambda: "cannot fetch the key set" in self.node.log)

    def test_a_withdrawn_key_stops_working_at_the_next_refresh(self):
        self.serve(web_key(EDWARDS, "EdDSA", "edwards"))
        self.node.config.write_text("authentication: {jwt: {jwksRefresh: 1s}}\n")
        self.node.reload()
        self.addCleanup(self.node.reload)
        self.addCleanup(self.node.config.write_text, "{}\n")
        self.assertEqual(self.login(EDWARDS, "EdDSA", "edwards"), 0)
        self.serve(web_key(P256, "ES256", "second"))
        harness.wait_until(lambda: self.login(EDWARDS, "EdDSA", "edwards") == BAD_PASSWORD)
