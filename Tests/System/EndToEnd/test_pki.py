"""Revocation lists, tenants by CA and bans of certificates. Generated PKIs are compared with `openssl verify`.

PKI_COUNT is the number of PKIs, and PKI_SEED the seed of the first.
"""

import collections
import contextlib
import json
import os
import re
import ssl
import subprocess
import types
import unittest

import harness
import pki
from certificates import listener
from cryptography import x509
from mqtt_client import Closed
from pki import Authority, pem, sha256

COUNT, FIRST_SEED = int(os.environ.get("PKI_COUNT", "16")), int(os.environ.get("PKI_SEED", "0"))
# Every so many PKIs, one list is this long.
LARGE_EVERY, LARGE_ENTRIES = 50, 100_000
# The error numbers of `openssl verify`.
HAS_EXPIRED, IS_REVOKED = 10, 23
BANNED = 0x8A


class PKITest(harness.ClusterTest):
    """One node, whose CAs, lists and tenants each test replaces with a reload."""

    @classmethod
    def options(cls):
        cls.server, first = cls.cluster.certificate(), Authority("First")
        cls.authorities = cls.cluster.write("authorities.pem", pem([first.certify(first)]))
        cls.key, cls.bans = cls.cluster.write("device.key", pki.DEVICE_KEY_PEM), cls.cluster.write("bans", "")
        return {"authentication.order": "certificate", "authentication.banFile": cls.bans} | listener(
            "tls", cls.server, clientCertificate="required", authorities=cls.authorities, watchCertificates=False)

    def setUp(self):
        self.sockets = self.enterContext(contextlib.ExitStack())

    def configure(self, authorities, lists=(), tenants=None):
        self.authorities.write_bytes(pem(authorities))
        settings = {"tenancy": {"fromCertificate": "authority", "map": tenants}} if tenants else {}
        if lists:
            settings["listeners"] = {"tls": {"revocationLists": [str(self.cluster.write("lists.pem", pem(lists)))]}}
        self.node.config.write_text(json.dumps(settings))

    def reload(self, *arguments, **options):
        self.configure(*arguments, **options)
        response = self.node.api("POST", "/reload")
        self.assertEqual(response.status, 200, response)

    def presenting(self, *chain, version=ssl.TLSVersion.TLSv1_3):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, version
        # The system's policy may prefer a curve that takes several times as long.
        context.set_ecdh_curve("prime256v1")
        context.load_cert_chain(self.cluster.write("chain.pem", pem(chain)), self.key)
        return context

    def attempt(self, name, context, session=None):
        """Returns the client, or None if TLS has refused it."""
        def wrap_socket(plain, **_):
            return self.sockets.enter_context(context.wrap_socket(plain, session=session))
        try:
            return self.node.connect(name, listener="tls", tls=types.SimpleNamespace(wrap_socket=wrap_socket))
        except (Closed, ssl.SSLError, ConnectionError):
            return None


class GeneratedTests(PKITest):
    def test_admission_and_tenant_are_right_for_generated_pkis(self):
        self.seen = collections.Counter()
        for seed in range(FIRST_SEED, FIRST_SEED + COUNT):
            with self.subTest(f"PKI_SEED={seed} PKI_COUNT=1"), contextlib.ExitStack() as self.sockets:
                self.compare(pki.PKI(seed, LARGE_ENTRIES * (seed % LARGE_EVERY == 0)), seed)
        print(f"\n{COUNT} PKIs: {dict(sorted(self.seen.items()))}")
        self.assertGreater(self.seen["resumed"], self.seen["admitted"] // 2)

    def openssl_errors(self, branch):
        """The error numbers by device. It gets only the CAs above them, because it confuses namesakes."""
        lists = [one for owner in [branch, *branch.above] for one in owner.lists]
        command = ["openssl", "verify", "-no-CApath", "-no-CAstore", "-purpose", "sslclient", "-use_deltas",
                   "-extended_crl"]
        for option, items in [("-CAfile", branch.trusted), ("-untrusted", branch.sent), ("-CRLfile", lists)]:
            command += [option, self.cluster.write(option[1:], pem(items))] if items else []
        # Only the lists of the device's own CA are required.
        command.append("-crl_check_all" if all(owner.lists for owner in branch.above) else "-crl_check")
        files = [self.cluster.write(one.name, pem([one.certificate])) for one in branch.devices]
        errors, found = {}, set()
        # Standard output is buffered, so the order of the lines is known only within standard error.
        done = subprocess.run(command + files, capture_output=True, text=True, check=False)
        for number, path in re.findall(r"^error (?:(\d+) at |(\S+): verification failed)", done.stderr, re.MULTILINE):
            if path:
                errors[os.path.basename(path)], found = found, set()
            else:
                found.add(int(number))
        self.assertEqual(done.stdout.count(": OK") + len(errors), len(files), done.stderr)
        return errors

    def admitted(self, device, stage, context, session=None):
        """Connects a device, and checks its tenant."""
        name = f"{device.name}-{stage}"
        client = self.attempt(name, context, session)
        if client:
            self.assertEqual(client.code, 0, name)
            found = self.node.api("GET", f"/sessions/{name}?tenant={device.branch.tenant}")
            self.assertEqual(found.status, 200, f"{name} is not in the tenant {device.branch.tenant}")
        return client

    def compare(self, drawn, seed):
        version = ssl.TLSVersion.TLSv1_2 if seed % 2 else ssl.TLSVersion.TLSv1_3
        errors = {}
        for branch in drawn.branches:
            errors |= self.openssl_errors(branch) if branch.devices else {}
        self.reload(drawn.authorities, tenants=drawn.tenants)
        contexts = [self.presenting(one.certificate, *one.branch.sent, version=version) for one in drawn.devices]
        earlier = [self.admitted(one, "open", context) for one, context in zip(drawn.devices, contexts, strict=True)]
        tickets = [client and client.socket.session for client in earlier]
        self.reload(drawn.authorities, drawn.lists, drawn.tenants)
        for device, context, ticket in zip(drawn.devices, contexts, tickets, strict=True):
            self.compare_device(device, context, ticket, errors.get(device.name, set()))
        for device, client in zip(drawn.devices, earlier, strict=True):
            self.assertEqual(client is None, pki.OUT_OF_DATE in device.reasons, device.name)
            if client and device.reasons & pki.TIMELESS:
                client.wait_closed()
        for device, client in zip(drawn.devices, earlier, strict=True):
            if client and not device.reasons & pki.TIMELESS:
                self.assertTrue(client.is_connected(), f"the reload has closed {device.name}")

    def compare_device(self, device, context, ticket, errors):
        """`ticket` is from before the lists were loaded."""
        facts = f"{device.name}: openssl has the errors {errors}, and the reasons to refuse are {device.reasons}"
        client = self.admitted(device, "full", context, ticket)
        if errors & {HAS_EXPIRED, IS_REVOKED}:
            self.seen["revoked or expired for openssl"] += 1
            self.assertIsNone(client, facts)
        self.assertEqual(client is None, bool(device.reasons), facts)
        if not client:
            self.seen.update(f"valid for openssl, but: {reason}" for reason in device.reasons if not errors)
            self.seen["refused"] += 1
            return
        resumed = self.admitted(device, "resumed", context, client.socket.session)
        self.assertIsNotNone(resumed, facts)
        self.seen.update(admitted=1, resumed=int(resumed.socket.session_reused))


class ConfigurationTests(PKITest):
    def setUp(self):
        super().setUp()
        self.root, self.issuing = Authority("Root"), Authority("Issuing")
        self.chain = [self.root.certify(self.root), self.root.certify(self.issuing)]

    def check(self, *arguments, **options):
        self.configure(*arguments, **options)
        settings = [f"--set={name}={harness.option_text(value)}" for name, value in self.node.settings().items()]
        return harness.apus("check", "--config", self.node.config, *settings)

    def test_a_list_that_could_be_misread_is_an_error(self):
        unknown = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.2.3.4"), b"\x05\x00")
        for options, words in [
            ({"critical": [pki.scope(indirect=True)]}, "is an indirect CRL.*; replace it"),
            ({"critical": [pki.scope(reasons=frozenset([pki.HOLD]))]}, "only some reasons.*; replace it"),
            ({"critical": [unknown]}, "unknown critical extension.*; replace it"),
            ({"number": 2, "base": 1}, "is a delta.*; add the CA's full CRL"),
        ]:
            done = self.check(self.chain, [self.issuing.revoke(**options)])
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stderr, "error: .*lists.pem: the CRL of CN=Issuing .*" + words)

    def test_check_warns_of_lists_that_refuse_or_miss_devices(self):
        revoke, held = self.issuing.revoke, [(self.issuing.issue("held"), pki.HOLD)]
        renewed = self.root.certify(self.issuing)
        for lists, words in [
            ([revoke(held), revoke(number=2)], "still revokes 1 certificates"),
            ([revoke(), revoke(number=4, base=3)], "delta to another full CRL"),
            ([revoke([(held[0][0], pki.RELEASE)])], "removeFromCRL"),
            ([self.root.revoke()], "(CN=Issuing) have no CRL"),
            ([Authority("Issuing").revoke()], "is not signed by the CA of that name"),
            ([revoke(), self.root.revoke([(renewed, None)])], "both a revoked certificate and another"),
        ]:
            done = self.check([*self.chain, renewed], lists)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn(words, done.stderr)
        self.assertNotIn("CRL", self.check(self.chain, [revoke(days=pki.EXPIRED), revoke(number=2)]).stderr)

    def test_a_cross_certificate_from_an_expired_root_locks_nobody_out(self):
        old, newer = Authority("Old"), self.root.certify(self.root)
        expired = old.certify(old, pki.EXPIRED)
        for crossed in [expired, old.certify(self.issuing)], [expired, old.certify(self.root)]:
            self.reload([*crossed, *self.chain, newer])
            context = self.presenting(self.issuing.issue("pump"))
            full = self.attempt("pump", context)
            self.assertIsNotNone(full)
            self.assertTrue(self.attempt("pump", context, full.socket.session).socket.session_reused)
            self.assertIsNone(self.attempt("late", self.presenting(old.issue("late"))))
        self.reload([expired, old.certify(self.issuing), old.certify(self.issuing), self.chain[0]])
        self.assertIsNone(self.attempt("pump", context))

    def test_a_reload_moves_no_ca_to_another_tenant_by_mistake(self):
        renewed = self.root.certify(self.issuing)
        tenants = {sha256(self.chain[0]): "operator", sha256(self.chain[1]): "north"}
        self.assertRegex(self.check([self.chain[0], renewed], (), tenants).stderr,
                         f"add the certificate to authorities.* renewal among: {sha256(renewed)}")
        self.reload([renewed, *self.chain], (), tenants)
        done = self.check([renewed, *self.chain], (), tenants | {sha256(renewed): "south"})
        self.assertRegex(done.stderr, "error: tenancy.map: .* one CA .*; give both the same tenant")
        stolen = self.issuing.issue("stolen")
        thief = self.attempt("thief", self.presenting(stolen))
        self.addCleanup(self.bans.write_text, "")
        self.bans.write_text(f"certificate {sha256(stolen)}\n")
        self.assertIn("give both the same tenant", self.node.api("POST", "/reload").text)
        thief.wait_closed()

    def test_an_unmapped_renewal_keeps_its_tenant_and_blocks_no_list(self):
        renewed = self.root.certify(self.issuing)
        tenants = {sha256(self.chain[0]): "operator", sha256(self.chain[1]): "north"}
        self.reload(self.chain, (), tenants)
        superseded = self.root.revoke([(self.chain[1], x509.ReasonFlags.superseded)])
        for name in "first", "second":
            stolen = self.issuing.issue("stolen")
            thief = self.attempt("thief", self.presenting(stolen))
            self.configure([self.chain[0], renewed], [superseded, self.issuing.revoke([(stolen, None)])], tenants)
            self.assertIn(f"map {sha256(renewed)} to 'north' too", self.node.api("POST", "/reload").text)
            thief.wait_closed()
            self.attempt(name, self.presenting(self.issuing.issue(name)))
            self.assertEqual(self.node.api("GET", f"/sessions/{name}?tenant=north").status, 200)
        self.reload([self.chain[0], renewed], (), tenants | {sha256(renewed): "north"})

    def test_a_mapped_self_signed_device_can_be_banned(self):
        own = Authority("pump", has_key_ids=False)
        own.key = pki.DEVICE_KEY
        # `openssl req -x509` makes such a certificate.
        certificate = own.sign(own.name, own.key, pki.VALID, [x509.BasicConstraints(True, None)])
        self.reload([certificate], (), {sha256(certificate): "north"})
        device = self.attempt("self-signed", self.presenting(certificate))
        done = self.node.ctl("bans", "add", "certificate", sha256(certificate))
        self.assertIn("Disconnected: self-signed (north).", done.stdout)
        self.assertIn("if it is the certificate of a CA", done.stderr)
        device.wait_closed()

    def test_a_ban_names_its_connections_and_refuses_a_ca(self):
        self.reload(self.chain)
        stolen, spare = self.issuing.issue("stolen"), self.issuing.issue("spare")
        with self.attempt("thief", self.presenting(stolen)) as thief, self.attempt("other", self.presenting(spare)):
            self.assertIn("Disconnected: thief (default).",
                          self.node.ctl("bans", "add", "certificate", sha256(stolen)).stdout)
            thief.wait_closed()
            self.assertIn("No such client is connected", self.node.ctl("bans", "add", "certificate", "ab" * 32).stdout)
        for authority in self.chain:
            done = self.node.ctl("bans", "add", "certificate", sha256(authority))
            self.assertEqual(done.returncode, 1)
            self.assertIn("remove the CA from the listener's authorities", done.stderr)

    def test_a_ban_file_stops_the_delayed_messages_of_a_certificate(self):
        self.reload(self.chain)
        self.assertEqual(self.node.ctl("tenants", "set", "default", "ExtendedTopics=true").returncode, 0)
        stolen, spare = self.issuing.issue("stolen"), self.issuing.issue("spare")
        door, thief = self.attempt("door", self.presenting(spare)), self.attempt("thief", self.presenting(stolen))
        door.subscribe("door")
        self.assertEqual([thief.publish("$delayed/5/door", "open"), door.publish("$delayed/5/door", "close")], [0, 0])
        self.addCleanup(self.bans.write_text, "")
        self.bans.write_text(f"certificate {sha256(stolen)}\n")
        self.reload(self.chain)
        self.assertEqual(door.receive(harness.PATIENCE_SECONDS).payload, b"close")

    def test_a_ban_file_and_its_import_ban_a_certificate(self):
        self.reload(self.chain)
        stolen = self.issuing.issue("stolen")
        context = self.presenting(stolen)
        text = f"certificate {sha256(stolen)}\ncertificate {sha256(self.chain[1])}\n"

        def code():
            with self.attempt("thief", context) as client:
                return client.code
        with self.attempt("thief", context) as thief:
            self.addCleanup(self.bans.write_text, "")
            self.bans.write_text(text)
            self.assertIn("is the certificate of a CA", self.check(self.chain).stderr)
            self.reload(self.chain)
            thief.wait_closed()
        self.assertEqual(code(), BANNED)
        self.bans.write_text("")
        self.reload(self.chain)
        self.assertEqual(code(), 0)
        self.assertIn("is the certificate of a CA", self.node.ctl("bans", "import", "-", stdin=text).stderr)
        self.assertEqual(code(), BANNED)


class ProxyTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        options = {"kind": "tcp", "address": "127.0.0.1:0", "proxyProtocol": True,
                   "proxyCertificate": "required", "trustedNetworks": "127.0.0.1"}
        return {"authentication.order": "certificate"} | {f"listeners.edge.{k}": v for k, v in options.items()}

    def test_a_ban_warns_that_it_cannot_see_the_certificates_of_a_proxy(self):
        self.assertIn("revoke the certificate at the proxy",
                      self.node.ctl("bans", "add", "certificate", "ab" * 32).stderr)


if __name__ == "__main__":
    unittest.main()
