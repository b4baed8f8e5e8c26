"""Files of EMQX and BifroMQ are converted, and files of other products are named."""

import hashlib
import json

import harness

ACL = r"""%% The plant's rules
{allow, {username, {re, "^(ops|night\\.shift)$"}}, subscribe, ["$SYS/#"]}.
{deny, {'and', [{clientid, {re, "^guest-"}}, {ipaddr, "127.0.0.9/8"}]}, all, ["#"]}.
{allow, all, {publish, [{qos, [0, 1]}, {retain, false}]},
    ["devices/${clientid}/#", <<"devices/100%">>]}.  % also a literal
{deny, all, publish, ["devices/#"]}.
{allow, all, subscribe, ["$news/#"]}.
{deny, all, subscribe, ["$SYS/#", {eq, "#"}]}.
{allow, all}.
"""

STANDALONE = """authProviderFQN: com.example.Logins
mqttServiceConfig:
  server:
    maxMsgByteSize: 4096
    tcpListener: {host: 127.0.0.1, port: 0}
    wsListener: {enable: false}
    wssListener: {enable: true}
    tlsListener:
      enable: true
      port: 0
      sslConfig: {certFile: server.crt, keyFile: server.key, trustCertsFile: server.crt, clientAuth: REQUIRE}
clusterConfig:
  env: Test
  seedEndpoints:
"""


class OtherBrokerTests(harness.ClusterTest):
    def convert(self, product, content, *flags, code=0):
        done = harness.apus("migrate", product, self.cluster.write("input", content), *flags)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def test_converted_rules_decide_as_in_emqx(self):
        self.assertNotIn("literal=", self.convert("emqx", ACL, "--ignore-eq").stdout)
        rules = self.convert("emqx", ACL).stdout
        self.assertEqual(self.convert("emqx", ACL.replace("\n", "\r\n").encode("utf-16")).stdout, rules)
        self.assertEqual(self.node.ctl("rules", "import", "-", stdin=rules).returncode, 0)
        pump, guest = self.connect(self.node, "pump", user="ops2"), self.connect(self.node, "guest-1")
        self.assertEqual(self.connect(self.node, user="night.shift").subscribe("$SYS/x"), 1)
        self.assertEqual([pump.publish(f"devices/{name}") for name in ("pump/a", "100%", "fan/a")], [16, 16, 0x87])
        self.assertEqual([pump.publish("devices/pump", retain=True), pump.publish("devices/pump", qos=2)], [0x87] * 2)
        for name, code in {"$SYS/x": 0x87, "#": 0x87, "a": 1, "a/#": 1, "+/b": 1, "a/b/#": 1, "$news/a": 1}.items():
            self.assertEqual(pump.subscribe(name), code, name)
        self.assertEqual([guest.subscribe("a"), guest.subscribe("$news/a"), guest.publish("a")], [0x87] * 3)

    def test_a_rule_without_an_equivalent_is_refused_with_its_line(self):
        clients = ['{user, {re, "adm"}}', '{user, {re, "^a|b"}}', '{user, "a*"}', '{user, "a,b"}', '{user, ""}',
                   '{client_attr, "a", "b"}', '{ipaddr, "10.0.0.0/99"}', """{'and', [{user, "a"}, {user, "b"}]}"""]
        rules = ['{allow, %s, all, ["a"]}.' % who for who in clients]
        rules += ['{deny, all, all, ["%s"]}.' % topic for topic in ("${cn}", "%c/a", "a#")]
        for rule in rules + ["{allow, all}", "{}.", "{" * 10000]:
            done = self.convert("emqx", "{deny, all}.\n" + rule, code=1)
            self.assertIn("input:2:", done.stderr, rule)
            self.assertEqual(done.stdout, "")

    def test_json_users_log_in(self):
        node = self.cluster.start(1, {"authentication.order": "store"})[0]
        plain = '[{"user_id":"ann","password":"a:1"},\n{"user_id":7,"password":" b","is_superuser":true}]'
        self.assertIn("-:2: the superuser", node.ctl("users", "import", "-", "--plain", stdin=plain).stderr)
        hashed = [{"user_id": "cy", "salt": "s", "password_hash": hashlib.sha256(b"cs").hexdigest()}]
        file = self.cluster.write("users.json", json.dumps(hashed, indent=2).encode("utf-16"))
        node.ctl("users", "import", file, "--digest", "sha256", "--salt-position", "suffix")
        for user, password in {"ann": "a:1", "7": " b", "cy": "c"}.items():
            self.assertEqual(node.login(user=user, password=password), 0, user)
        for text in (plain[:-1], "# users\n" + plain, '{"data": [{"user_id": "di"}]}'):
            self.assertEqual(node.ctl("users", "import", "-", "--plain", stdin=text).returncode, 64, text)

    def test_a_node_runs_with_the_converted_standalone_yml(self):
        files = self.cluster.certificate()
        done = self.convert("bifromq", STANDALONE)
        for name in ("authProviderFQN", "wssListener", "clusterConfig.env"):
            self.assertIn(name + " is not converted", done.stderr)
        node = self.cluster.add_node({"listeners.tcp": None})
        node.config.write_text(done.stdout)
        node.start()
        self.assertCountEqual(node.listeners, ["tcp", "tls", "http"])
        self.assertNotEqual(node.login(), 0)
        login = {"user": "ann", "password": node.ctl("users", "generate", "ann").stdout.strip(),
                 "listener": "tls", "tls": harness.trusting(files)}
        self.assertRaises(OSError, node.login, **login)
        login["tls"].load_cert_chain(*files)
        self.assertEqual(self.connect(node, **login).properties["maximum_packet_size"], 4096)
        self.assertIn("input:11:", self.convert("bifromq", STANDALONE.replace("REQUIRE", "NEED"), code=1).stderr)

    def test_files_of_other_products_are_named(self):
        samples = [("apus migrate emqx", ACL), ("apus migrate bifromq", STANDALONE),
                   ("apus migrate mosquitto", "# Local\n\npid_file /run/mosquitto.pid\n\npersistence true\n"),
                   ("database of mosquitto", b"\0\xb5\0mosquitto db\0\0"), ("EMQX", 'node {\n  name = "a"\n}\n'),
                   ("dynamic security", '{\n\t"defaultACLAccess":\t{}\n}\n'), ("HiveMQ", "<hivemq>\n</hivemq>\n")]
        for hint, content in samples:
            file = self.cluster.write("foreign", content)
            for done in (harness.apus("check", file), harness.apus("check", "--set", f"authorisation.file={file}"),
                         self.node.ctl("tenants", "import", file),
                         self.node.ctl("rules", "import", file), self.node.ctl("users", "import", "--plain", file)):
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(hint, done.stderr, done.args)
