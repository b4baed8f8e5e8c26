"""Tokens and keys in the forms that identity providers issue."""

import base64
import json
import ssl
import textwrap
import time

import harness
import jwt
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from mqtt_client import AUTH, encode_properties
from service_test import BAD_PASSWORD, NOT_AUTHORIZED, UNAVAILABLE, ServiceTest, saved_forms
from test_jwt import EDWARDS, P256, RSA, SECRET, STRANGER, handmade, pem, web_key

KELVIN = "\u212a"


def token(key=SECRET, algorithm="HS256", kid=None, **claims):
    return jwt.encode({"sub": "ann"} | claims, key, algorithm, {"kid": kid} if kid else None)


def rule(permission, action, topic, **more):
    return {"permission": permission, "action": action, "topic": topic} | more


class ProviderTests(ServiceTest):
    def use(self, secret=SECRET, tenancy=None, **options):
        options["secretFile"] = self.cluster.write("secret", secret)
        self.configure(authentication={"order": "jwt", "jwt": options}, tenancy=tenancy or {})

    def assert_access(self, action, allowed, denied):
        self.assertEqual([topic for topic in allowed + denied if action(topic) != NOT_AUTHORIZED], allowed)

    def test_a_named_claim_or_field_that_is_missing_or_unusable_refuses_the_login(self):
        good = {"user": "ann", "tenant": "acme", "rules": ["allow publish %t/%u"]}
        unusable = {"user": ["a\nb", "\ud800", ["ann"], {}], "tenant": ["North Water", "a/b", ["acme"], {}],
                    "rules": [["permit all"], [7], {"publishes": ["a"]}, [{"topic": "#"}], ["default allow", {}]]}
        bad = [{name: good[name] for name in good if name != missing} for missing in good] + [None, "text", []]
        bad += [good | {name: value} for name in good for value in ["", None, 7, True, *unusable[name]]]
        server = self.server(lambda request: (200, {"result": "allow", "app": json.loads(request.json["password"])}))
        for source in ["jwt", "apus", "emqx"]:
            if source == "jwt":
                self.use(**{f"{name}Claim": f"app.{name}" for name in good})
            else:
                fields = {f"{name}Field": f"app.{name}" for name in good}
                self.configure(authentication={"order": "http", "http": {"url": server.url, "format": source} | fields})
            encode = (lambda stated: token(app=stated)) if source == "jwt" else json.dumps
            for stated in bad:
                with self.subTest(source=source, stated=stated):
                    self.assertNotEqual(self.login(user="other/root", password=encode(stated)), 0)
            client = self.connect(self.node, user="other/root", password=encode(good))
            self.assert_access(client.publish, ["acme/ann"], ["other/root"])
        self.assert_logged("the token's claim 'app.user' is missing")

    def test_naming_a_usual_claim_requires_it_unless_there_is_a_fallback(self):
        self.use(tenantClaim="tenant", rulesClaim="rules")
        self.assertEqual([self.login(password=token(rules=[])), self.login(password=token(tenant="acme"))],
                         [NOT_AUTHORIZED, BAD_PASSWORD])
        self.use(tenantClaim="tenant", rulesClaim="mqtt.rules", rulesOptional=True, tenancy={"fallback": "guests"})
        self.assertEqual([self.login(password=token()), self.login(password=token(mqtt="x"))], [0, BAD_PASSWORD])
        client = self.connect(self.node, password=token(mqtt={"rules": "allow publish %t"}))
        self.assert_access(client.publish, ["guests"], ["default"])

    def test_claim_names_may_contain_dots(self):
        self.use(tenantClaim="https://example.org/tenant", rulesClaim="https://example.org/mqtt.rules")
        claims = {"https://example.org/tenant": "acme", "https://example.org/mqtt": {"rules": ["allow publish %t/%u"]}}
        client = self.connect(self.node, password=token(sub='é"\\😀', other="\ud800", **claims))
        self.assert_access(client.publish, ['acme/é"\\😀'], ["other"])

    def test_names_are_bytes_and_unique(self):
        keys = self.cluster.write("key", json.dumps(web_key(P256, "ES256", "K")))
        self.use(audience="K", issuer="K", userClaim="K", publicKeyFiles=keys)
        good = {"aud": "K", "iss": "K", "kid": "K", "K": "ann", KELVIN: 7}
        self.assertEqual(self.login(password=token(P256, "ES256", **good)), 0)
        for change in [{"aud": KELVIN}, {"iss": KELVIN}, {"kid": KELVIN}, {"K": 7, KELVIN: "ann"}]:
            self.assertEqual(self.login(password=token(P256, "ES256", **good | change)), BAD_PASSWORD, change)
        self.use()
        for body in [b'{"sub":"a","sub":"b"}', b'{"sub":"a","s\\u0075b":"b"}', b'{"sub":"a","x":{"t":1,"t":2}}']:
            self.assertEqual(self.login(password=handmade({"alg": "HS256"}, body)), BAD_PASSWORD, body)
        for header in [b'{"alg":"HS256","alg":"none"}', b'{"alg":"\\u00', b'{"alg":"\\', b'{"alg":[1 2]}', b'{"alg"']:
            self.assertEqual(self.login(password=handmade(header, {"sub": "a"})), BAD_PASSWORD, header)

    def test_acl_with_lists_of_topics(self):
        self.use()
        acl = {"pub": ["up/${clientid}", "eq raw/${username}", 'a" "b', "%u"], "sub": ["down/${username}/#"],
               "all": ["chat", "eq wide/#"]}
        client = self.connect(self.node, "c", password=token(acl=acl))
        self.assert_access(client.publish, ["up/c", "raw/${username}", 'a" "b', "%u", "chat"],
                           ["up/d", "raw/ann", "b", "ann", "down/ann", "wide/a"])
        self.assert_access(client.subscribe, ["down/ann/#", "chat", "wide/#"], ["#", "up/c"])
        self.assert_access(self.connect(self.node, password=token(acl={})).publish, [], ["a"])
        self.assertEqual(self.login(password=token(acl=acl, rules=["default allow"])), BAD_PASSWORD)

    def test_acl_with_a_list_of_rules(self):
        self.use()
        acl = [rule("deny", "subscribe", "eq #"), rule("deny", "sub", "eq t/+"), rule("deny", "all", "a/secret"),
               rule("deny", "publish", "a/#", retain=True), rule("allow", "all", "a/#", qos=[0, 1]),
               rule("allow", "sub", "t/#")]
        client = self.connect(self.node, password=token(acl=acl))
        self.assert_access(client.publish, ["a/b"], ["a/secret", "b"])
        self.assert_access(client.subscribe, ["a/#"], ["#", "t/+", "a/secret"])
        self.assertEqual({client.publish("a/b", retain=True), client.publish("a/b", qos=2)}, {NOT_AUTHORIZED})
        for change in [{"topic": "${zone}/#"}, {"topic": "a\ndefault allow"}, {"qos": []}, {"qos": 3},
                       {"retain": "no"}, {"clientid_re": "^a"}, {"permission": "Deny"}, {"action": "read"}]:
            self.assertEqual(self.login(password=token(acl=[acl[2] | change])), BAD_PASSWORD, change)
        self.use(aclDefault="allow")
        self.assert_access(self.connect(self.node, password=token(acl=acl)).publish, ["b"], ["a/secret"])

    def test_a_key_is_replaced_without_or_under_the_same_key_id(self):
        server = self.server(lambda _: (200, {"keys": [web_key(P256, "ES256", None)]}))
        self.use(jwksURL=server.url)
        for key, kid in [(P256, None), (STRANGER, None), (P256, "one"), (STRANGER, "one")]:
            server.respond = lambda _, key=key, kid=kid: (200, {"keys": [web_key(key, "ES256", kid)]})
            self.assertEqual(self.login(password=token(key, "ES256", kid)), 0)
        self.assertEqual(self.login(password=token(P256, "ES256", "one")), BAD_PASSWORD)

    def test_key_sets_that_bend_the_rfc_are_read(self):
        # The x coordinate of the curve's base point begins with a zero byte.
        key = ec.derive_private_key(1, ec.SECP521R1())
        point = key.public_key().public_numbers()
        forms = {"short": {"x": point.x.to_bytes(65, "big")}, "long": {"y": point.y.to_bytes(67, "big")}}
        keys = [web_key(key, "ES512", kid) | {name: base64.urlsafe_b64encode(value).decode()}
                for kid, form in forms.items() for name, value in form.items()]
        keys += [web_key(key, "ES512", "empty") | {"key_ops": [], "use": "", "alg": ""}]
        self.use(jwksURL=self.server(lambda _: (200, {"keys": keys})).url)
        self.assertEqual([self.login(password=token(key, "ES512", one["kid"])) for one in keys], [0, 0, 0])

    def test_a_skipped_signing_key_is_logged_once(self):
        point = web_key(P256, "ES256", "bent")
        keys = [point | {"y": point["x"]}, point | {"kid": "cipher", "use": "enc"}, web_key(RSA, "RS256", "good")]
        server = self.server(lambda _: (200, {"keys": keys}))
        self.use(jwksURL=server.url)
        self.assertEqual(self.login(password=token(P256, "ES256", "bent")), BAD_PASSWORD)
        keys.append(point | {"kid": "signer", "key_ops": ["sign"]})
        self.assertEqual(self.login(password=token(P256, "ES256", "signer")), BAD_PASSWORD)
        self.assert_logged("skipped key 'signer': its key_ops lack 'verify'")
        self.assertEqual(self.node.log.count("its x and y are not a point on P-256"), 1)
        self.use(publicKeyFiles=self.cluster.write("set.json", json.dumps({"keys": keys})))
        self.assert_logged("set.json: skipped key 'bent'")
        self.assertNotIn("skipped key 'cipher'", self.node.log.replace("\\'", "'"))

    def test_no_key_set_is_fetched_during_retry_after(self):
        server = self.server(lambda _: (429, {}, {"Retry-After": 300}))
        self.use(jwksURL=server.url)
        harness.wait_until(lambda: server.requests)
        self.assertEqual([self.login(password=token(P256, "ES256", "new")) for _ in range(3)], [UNAVAILABLE] * 3)
        self.assertEqual(len(server.requests), 1)

    def test_required_claims(self):
        self.use(requiredClaims=[
            "client_id=app", "client_id=other=app", "scope=mqtt read", "realm.roles=device", "verified=true", "ver=2"])
        good = {"client_id": "app", "scope": "read openid mqtt", "realm": {"roles": ["user", "device"]},
                "verified": True, "ver": 2}
        for change in [{}, {"client_id": "other=app"}, {"scope": ["mqtt", "read"]}, {"verified": "true"}]:
            self.assertEqual(self.login(password=token(**good | change)), 0, change)
        bad = [{name: good[name] for name in good if name != missing} for missing in good]
        bad += [good | change for change in [
            {"client_id": "App"}, {"client_id": "my app"}, {"client_id": None}, {"client_id": {"app": 1}},
            {"scope": "mqtt"}, {"scope": "mqtt reader"}, {"realm": {"roles": []}}, {"realm": "device"},
            {"verified": False}, {"ver": 2.5}]]
        for claims in bad:
            self.assertEqual(self.login(password=token(**claims)), BAD_PASSWORD, claims)
        self.assert_logged("the token's claim 'client_id' is missing")
        for item in ["client_id", "client_id=", "=app", "client_id = app"]:
            self.assert_check_fails("client_id=app", f"authentication.jwt.requiredClaims={item}")

    def test_two_values_of_a_claim_can_both_be_required(self):
        self.use(requiredClaims=["roles=a", "roles=b", "roles+=c", "roles+=d"])
        for roles, code in {"acd": 0, "dcb": 0, "cd": BAD_PASSWORD, "abc": BAD_PASSWORD}.items():
            self.assertEqual(self.login(password=token(roles=list(roles))), code, roles)

    def test_emptied_required_claims_get_a_warning(self):
        self.use(requiredClaims="")
        self.assert_logged("authentication.jwt.requiredClaims: is empty")

    def test_a_logout_token_is_refused(self):
        self.use()
        for kind, code in {"at+jwt": 0, "logout+jwt": BAD_PASSWORD, "application/Logout+JWT": BAD_PASSWORD}.items():
            self.assertEqual(self.login(password=handmade({"alg": "HS256", "typ": kind}, {"sub": "ann"})), code, kind)
        for event, code in {"http://schemas.openid.net/event/backchannel-logout": BAD_PASSWORD, "other": 0}.items():
            self.assertEqual(self.login(password=token(events={event: {}})), code, event)

    def test_a_token_in_the_user_name(self):
        for place, codes in {"password": [BAD_PASSWORD, 0], "username": [0, BAD_PASSWORD], "either": [0, 0]}.items():
            self.use(**{"from": place})
            self.assertEqual([self.login(user=token(), password="x"), self.login(user="x", password=token())], codes)
        self.assertEqual([self.login(user=token(), version=4), self.login(user=token("x" * 32))], [0, BAD_PASSWORD])
        self.assertNotIn(token().split(".")[2], self.node.log)

    def renew(self, client, **claims):
        client.send(AUTH, b"\x19" + encode_properties({"auth_method": "JWT", "auth_data": token(**claims)}))

    def test_renewal_replaces_the_rules(self):
        self.use()
        client = self.connect(self.node, auth_method="JWT", auth_data=token(rules=["allow subscribe a/#"]))
        client.subscribe("a/#")
        self.renew(client, rules=["allow subscribe a/open", "allow publish a/#"])
        self.assertEqual(client.expect(AUTH).read("B"), 0)
        self.assert_access(client.publish, ["a/closed", "a/open"], ["b"])
        self.assertEqual(client.receive().topic, "a/open")
        self.assertEqual(self.login(auth_method="other", auth_data=token()), 0x8C)
        self.assertEqual(self.login(auth_method="JWT"), BAD_PASSWORD)
        for claims in [{"sub": "bob"}, {"tenant": "acme"}, {"exp": 1}, {"key": "x" * 32}, {"rules": "deny connect"},
                       {"rules": "allow publish other"}]:
            client = self.connect(self.node, auth_method="JWT", password=token(), will=("status", "gone"))
            self.renew(client, **claims)
            self.assertEqual(client.wait_closed(), NOT_AUTHORIZED, claims)

    def test_a_group_skips_a_member_whose_new_token_denies_its_topics(self):
        self.use()
        for clean in [True, False]:
            narrowed, other = (
                self.connect(self.node, f"{name}-{clean}", clean=clean, auth_method="JWT", auth_data=token())
                for name in "ab")
            for member in (narrowed, other):
                member.subscribe(f"$share/crew/jobs/{clean}")
            self.renew(narrowed, rules=["allow publish #"])
            narrowed.expect(AUTH)
            for number in range(8):
                narrowed.publish(f"jobs/{clean}", [number])
            self.assertEqual({other.receive().payload[0] for _ in range(8)}, set(range(8)))
            self.assertEqual(narrowed.pending(), [])

    def test_renewal_replaces_the_expiry(self):
        self.use()
        shortened = self.connect(self.node, auth_method="JWT", auth_data=token())
        expiry = time.time() + 4
        extended = self.connect(self.node, auth_method="JWT", auth_data=token(exp=expiry))
        self.renew(extended, exp=expiry + 3600)
        self.renew(shortened, exp=expiry + 0.2)
        self.assertEqual(shortened.wait_closed(60), NOT_AUTHORIZED)
        self.assertTrue(extended.is_connected())

    def test_leeway_extends_both_ends(self):
        self.use(leeway="10m")
        for offset, code in [(300, 0), (900, BAD_PASSWORD)]:
            self.assertEqual(self.login(password=token(exp=time.time() - offset)), code)
            self.assertEqual(self.login(password=token(nbf=time.time() + offset)), code)

    def test_secrets_as_people_save_them(self):
        for name, saved in saved_forms(SECRET).items():
            self.use(saved)
            exact = saved[:-2] if saved.endswith(b"\r\n") else saved.removesuffix(b"\n")
            self.assertEqual([self.login(password=token(key)) for key in (SECRET, exact)], [0, 0], name)
        binary = b"\xff\xfe" + bytes(range(188, 256))
        for saved in [binary, base64.encodebytes(binary), base64.urlsafe_b64encode(binary).rstrip(b"=")]:
            self.use(saved, secretEncoding="plain" if saved == binary else "base64")
            self.assertEqual(self.login(password=token(binary)), 0)
        self.assertEqual(self.login(password=token(saved)), BAD_PASSWORD)
        self.assert_check_fails(
            "is not base64", "authentication.order=jwt", "authentication.jwt.secretEncoding=base64",
            f"authentication.jwt.secretFile={self.cluster.write('bad', 's3cret!' * 8)}")

    def test_a_secret_is_rotated_through_a_second_line(self):
        new = "n" * 32
        self.use(SECRET + "\n")
        client = self.connect(self.node, password=token())
        self.use(f"# This comment has more than 32 bytes.\n{SECRET}\r\n{new}\n")
        keys = (SECRET, new, "# This comment has more than 32 bytes.")
        self.assertEqual([self.login(password=token(key)) for key in keys], [0, 0, BAD_PASSWORD])
        self.assertTrue(client.is_connected())
        self.use(new)
        self.assertEqual(client.wait_closed(), NOT_AUTHORIZED)

    def test_a_secret_with_line_breaks_keeps_working_or_fails_the_check(self):
        for count in (64, 96, 128, 512):
            secret = bytes(index * 7 % 251 for index in range(count))
            self.use(textwrap.fill(base64.b64encode(secret).decode(), 64), secretEncoding="base64")
            self.assertEqual(self.login(password=token(secret)), 0, count)
        text = f"{SECRET}\n{SECRET[::-1]}"
        self.use(text + "\n")
        self.assertEqual(self.login(password=token(text)), 0)
        short = self.cluster.write("short", f"{SECRET}\nshort\n")
        self.assert_check_fails("base64 -w 0", "authentication.order=jwt", f"authentication.jwt.secretFile={short}")

    def test_public_keys_in_each_form_verify_tokens_and_are_no_secrets(self):
        certificate = self.cluster.certificate()
        forms = [(certificate.key.read_text(), "ES256", ssl.PEM_cert_to_DER_cert(certificate.chain.read_text())),
                 (RSA, "RS256", RSA.public_key().public_bytes(Encoding.DER, PublicFormat.PKCS1)),
                 (RSA, "RS256", pem(RSA).replace(b"\n", b"\\n"))]
        forms += [(P256, "ES256", saved) for saved in saved_forms(pem(P256).decode()).values()]
        for key, algorithm in [(RSA, "RS256"), (P256, "ES256"), (EDWARDS, "EdDSA")]:
            der = key.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
            single = json.dumps(web_key(key, algorithm, "k"))
            forms += [(key, algorithm, saved) for saved in (der, base64.b64encode(der), single)]
        for key, algorithm, saved in forms:
            with self.subTest(saved=saved[:40]):
                path = self.cluster.write("key", saved)
                self.assert_check_fails(
                    "not a shared secret", "authentication.order=jwt", f"authentication.jwt.secretFile={path}")
                self.use(publicKeyFiles=path)
                self.assertEqual(self.login(password=token(key, algorithm)), 0)
