"""Sinks and sources against real destinations, including the definitions in the manual."""

import contextlib
import re
import signal
import socket
import subprocess
import unittest

import destinations
import harness
from destinations import Kafka, Mosquitto, Port, Postgres, Web, running
from harness import wait_until

MANUAL = "".join(page.read_text() for page in sorted((harness.ROOT / "Docs/Build").glob("*.md")))
MORE = (harness.ROOT / "Docs/Reference/SINK-RECIPES.md").read_text()
RECIPES = {name: text for text, name in re.findall(r"```yaml\n(name: (\w+)\n.*?)```", MANUAL + MORE, re.S)}
NUMBERS = [str(number) for number in range(30)]


class ConnectorTest(harness.ClusterTest):
    @classmethod
    def options(cls):
        return {"sinks.secretsDirectory": cls.cluster.directory}

    def setUp(self):
        self.client = self.connect(self.node, timeout=harness.PATIENCE_SECONDS)
        self.name = self.id().rsplit(".", 1)[1][5:60]

    def use(self, kind, name):
        self.path = f"/{kind}/{name}"
        self.addCleanup(self.node.api, "DELETE", self.path + "?purge=true")

    def create(self, kind="sinks", topics=("t/#",), **definition):
        self.name += "_"
        self.use(kind, self.name)
        response = self.node.api("PUT", self.path, {"topics": topics, **definition})
        self.assertEqual(response.status, 201, response)

    def recipe(self, name, address="", kind="sinks"):
        self.use(kind, name)
        text = re.sub(r"localhost:\d+", address, RECIPES[name])
        done = self.node.ctl(kind, "import", self.cluster.write("recipe", text))
        self.assertEqual(done.returncode, 0, done.stderr)

    def expect(self, error="", **fields):
        """Waits until the latest sink or source has this status."""
        def holds():
            self.status = self.node.api("GET", self.path).json
            return fields.items() <= self.status.items() and error in str(self.status.get("lastError"))

        try:
            wait_until(holds)
        except AssertionError:
            self.fail(f"expected {fields} and the error '{error}', but the status is {self.status}")

    def publish(self, *payloads, topic="t/1", **options):
        for payload in payloads:
            self.assertEqual(self.client.publish(topic, payload, **options), 0)

    def subscriber(self, broker, topic="t/#", **options):
        client = self.connect(broker, timeout=harness.PATIENCE_SECONDS, **options)
        self.assertLess(client.subscribe(topic), 128)
        return client

    def assert_receives(self, client, *payloads):
        self.assertEqual([client.receive().payload.decode() for _ in payloads], list(payloads))

    def silent_address(self):
        port = self.enterContext(contextlib.closing(Port()))
        port.socket.listen(64)
        return port.address

    def mutual_tls(self):
        files = {"authoritiesFile": "server.crt", "certificateFile": "client.crt", "keyFile": "client.key"}
        return self.cluster.certificate("server"), self.cluster.certificate("client"), files


class HTTPTests(ConnectorTest):
    def test_messages_are_queued_before_the_first_connection(self):
        web = self.enterContext(contextlib.closing(Web()))
        self.recipe("archive", web.address)
        self.publish('a"\n', b"\xff", "", topic="devices/7")
        self.expect("refused", state="retrying", backlog=3)
        web.start()
        self.expect(state="running", backlog=0)
        text, binary, empty = web.members()
        self.assertEqual(set(text), {"id", "topic", "time", "payload"})
        self.assertEqual((text["payload"], binary["payloadBase64"], empty["payload"]), ('a"\n', "/w==", ""))

    def test_lines_are_escaped_and_a_wrong_token_loses_nothing(self):
        web = running(self, Web(lambda request: 204 if request.headers["Authorization"] == "Token right" else 401))
        self.cluster.write("influx.headers", "Authorization: Token wrong\n")
        self.recipe("influx", web.address)
        self.publish('{"temperature": 21.5}', '{"temperature": "1\\nx y=2"}', "?", topic="sensors/a b,c=d/climate")
        self.expect("401", state="blocked")
        self.cluster.write("influx.headers", "\ufeffAuthorization: Token right\r\n")
        self.expect(backlog=0, deadLetters=2)
        self.assertRegex(web.accepted[0].body, rb"\Aclimate,sensor=a\\ b\\,c\\=d temperature=21.5 \d{19}\n\Z")

    def test_a_refused_message_is_found_and_no_secret_is_shown(self):
        def respond(request):
            return (400, {}, str(request.headers["Authorization"]).encode()) if b"bad" in request.body else 200

        web = running(self, Web(respond))
        self.cluster.write("token", "hunter2-hunter2")
        self.create(http={"url": web.url, "tokenFile": "token"}, batch={"delay": "200ms"})
        self.publish(*NUMBERS[:7], "bad", *NUMBERS[7:])
        self.expect(backlog=0, deadLetters=1)
        self.assertEqual([payload for _, payload in web.messages()], NUMBERS)
        self.assertNotIn("hunter2", self.node.api("GET", self.path + "/dead-letters").text + self.node.log)

    def test_single_requests_are_signed_and_use_mutual_tls(self):
        server, client, files = self.mutual_tls()
        web = running(self, Web(tls=destinations.requiring_certificate(server, client)))
        self.cluster.write("signing", "x" * 32)
        self.create(http={"url": web.url + "/in/${topic}", "format": "single", "tls": files, "secretFile": "signing"})
        self.publish(b"\0\xff", topic="t/../?x")
        self.expect(delivered=1)
        self.assertEqual((web.accepted[0].path, web.accepted[0].body), ("/in/t%2F..%2F%3Fx", b"\0\xff"))
        self.assertIn("webhook-signature", web.accepted[0].headers)

    def test_a_redirect_is_not_followed(self):
        web = running(self, Web(lambda request: 200 if request.path == "/b" else (307, {"Location": "/b"}, b"")))
        self.create(http={"url": web.url})
        self.publish("1")
        self.expect("redirects", state="blocked", backlog=1)

    def test_a_silent_destination_is_not_reported_as_running(self):
        address = self.silent_address()
        for kind, fields in {
            "http": {"url": f"http://{address}"}, "mqtt": {"address": address},
            "kafka": {"servers": [address], "topic": "t"},
            "postgres": {"address": address, "database": "d", "user": "u", "table": "t"},
        }.items():
            self.create(**{kind: fields | {"timeout": "200ms"}})
            self.publish("1")
            self.expect("timed out", state="retrying", backlog=1)

    def test_the_republish_recipe_filters_and_reshapes(self):
        alerts = self.subscriber(self.node, "alerts/7")
        self.recipe("overheating")
        self.publish('{"temperature": 20}', "?", '{"temperature": 300}', topic="ovens/7/data")
        self.assert_receives(alerts, '{"oven": "7", "temperature": 300}')


class MissingPartsTests(ConnectorTest):
    @classmethod
    def options(cls):
        missing = cls.cluster.directory / "missing.so"
        return super().options() | {"sinks.kafkaLibrary": missing, "sinks.postgresLibrary": missing}

    def test_a_missing_library_or_secret_is_named(self):
        address = self.silent_address()
        self.create(kafka={"servers": [address], "topic": "t"})
        self.expect("librdkafka1", state="blocked")
        self.create(postgres={"address": address, "database": "d", "user": "u", "table": "t"})
        self.expect("libpq5", state="blocked")
        self.create(mqtt={"address": address, "user": "u", "passwordFile": "absent"})
        self.publish("1")
        self.expect("sinks.secretsDirectory", state="blocked", backlog=1)
        self.assertTrue(self.node.is_ready())


@unittest.skipUnless(destinations.MOSQUITTO, destinations.REMEDY)
class BridgeTests(ConnectorTest):
    # Each test also shows that a cluster sends one copy, and not one for each node.
    node_count = 3

    def assert_crosses_once(self, remote, topic):
        """Each message is published after the one before has crossed, so an echo would arrive between them."""
        self.expect(state="running")
        sides = [self.subscriber(broker, topic) for broker in (*self.nodes, remote)]
        for number in NUMBERS[:12]:
            sides[-1 if int(number) % 2 else int(number) % 3].publish(topic, number)
            for side in sides:
                self.assert_receives(side, number)
        self.expect(backlog=0)
        self.assertEqual([side.pending() for side in sides], [[]] * 4)

    def test_two_way_bridges_deliver_once_and_do_not_loop(self):
        mosquitto, other = running(self, Mosquitto()), self.enterContext(harness.Cluster()).start()[0]
        for remote, address in ((mosquitto, mosquitto.address), (other, other.listeners["tcp"])):
            for version in ("5", "3.1.1"):
                topic = f"both/{address}/{version}"
                self.create(
                    topics=[topic], mqtt={"address": address, "version": version, "inbound": {"topics": [topic]}})
                self.assert_crosses_once(remote, topic)

    def test_a_sink_and_a_source_with_equal_topics_do_not_loop(self):
        remote = running(self, Mosquitto())
        self.create(mqtt={"address": remote.address})
        self.create("sources", mqtt={"address": remote.address})
        self.assert_crosses_once(remote, "t/1")

    def test_an_imported_mosquitto_bridge_works(self):
        remote = running(self, Mosquitto())
        text = f"\ufeffconnection old\r\naddress {remote.address}\r\ntopic old/# both 1\r\nround_robin true\r\n"
        self.use("sinks", "old")
        done = self.node.ctl("sinks", "import", self.cluster.write("mosquitto.conf", text))
        self.assertIn("round_robin is not carried over", done.stdout + done.stderr)
        self.assert_crosses_once(remote, "old/1")

    def test_the_recipe_keeps_flags_and_survives_an_outage(self):
        remote = running(self, Mosquitto())
        self.subscriber(remote, "site1/plant/n", client_id="kept", clean=False).disconnect()
        commands = self.subscriber(self.node, "commands/a")
        self.recipe("cloud", remote.address)
        self.expect(state="running")
        remote.stop()
        self.publish("on", topic="plant/a", retain=True, content_type="text/plain")
        self.publish(*NUMBERS, topic="plant/n")
        self.expect(state="retrying", backlog=31)
        remote.start()
        self.expect(state="running", backlog=0)
        self.assert_receives(self.connect(remote, "kept", clean=False), *NUMBERS)
        message = self.subscriber(remote, "site1/plant/a").receive()
        self.assertEqual((message.retain, message.properties["content_type"]), (True, "text/plain"))
        self.connect(remote).publish("site1/commands/a", "stop")
        self.assert_receives(commands, "stop")

    def test_a_source_reports_a_lost_session(self):
        remote, local = running(self, Mosquitto("persistence false")), self.subscriber(self.node, "outside/weather/a")
        self.recipe("weather", remote.address, "sources")
        self.expect(state="running")
        remote.stop()
        remote.start()
        self.expect("lost the bridge's session", state="running")
        self.connect(remote).publish("weather/a", "rain")
        self.assert_receives(local, "rain")

    def test_a_message_too_large_to_store_does_not_block_a_source(self):
        remote, local = running(self, Mosquitto("persistence false")), self.subscriber(self.node)
        self.create("sources", mqtt={"address": remote.address})
        self.expect(state="running")
        for payload in (bytes(65 << 20), "next"):
            self.connect(remote, timeout=harness.PATIENCE_SECONDS).publish("t/1", payload)
        self.assert_receives(local, "next")
        self.expect(deadLetters=1)

    def test_bridges_that_would_loop_are_refused(self):
        bridge = {"address": self.silent_address(), "version": "3.1.1"}
        self.create(mqtt=bridge | {"inbound": {"topics": ["t/#"]}})
        self.assertIn("would loop", self.node.api("PUT", "/sinks/second", {"topics": ["t/a"], "mqtt": bridge}).text)

    def test_a_sink_and_a_source_that_would_loop_are_refused_in_either_order(self):
        for first, second in (("sinks", "sources"), ("sources", "sinks")):
            remote = {"address": self.silent_address(), "version": "3.1.1"}
            self.create(first, mqtt=remote)
            response = self.node.api("PUT", f"/{second}/second", {"topics": ["t/#"], "mqtt": remote})
            self.assertIn("would return each message", response.text)

    def test_the_remote_limits_cause_no_disconnect(self):
        for qos in (0, 1):
            remote = running(self, Mosquitto(
                "max_packet_size 300", "max_inflight_messages 2", "retain_available false", f"max_qos {qos}"))
            reader = self.subscriber(remote, "#")
            self.create(topics=[f"qos{qos}"], batch={"delay": "100ms"}, retained=False,
                        mqtt={"address": remote.address, "clientID": "limited", "messagesPerSecond": 2000})
            self.publish("x" * 400, *NUMBERS, topic=f"qos{qos}", retain=True)
            self.assert_receives(reader, *NUMBERS)
            self.expect(backlog=0, deadLetters=1, retried=0)

    def test_a_message_that_closes_the_connection_is_set_aside(self):
        remote = running(self, Mosquitto("max_packet_size 300"))
        reader = self.subscriber(remote)
        self.create(mqtt={"address": remote.address, "version": "3.1.1"})
        self.publish("x" * 400, "next")
        self.assert_receives(reader, "next")
        self.expect(backlog=0, deadLetters=1)

    def test_a_message_that_is_refused_for_now_is_not_overtaken(self):
        web, other = running(self, Web()), self.enterContext(harness.Cluster()).start()[0]
        other.api("PUT", "/sinks/s", {"topics": ["t/#"], "queueBytes": "1KiB", "http": {"url": web.url}})
        other.api("POST", "/sinks/s/pause")
        self.create(mqtt={"address": other.listeners["tcp"]}, batch={"messages": 3, "delay": "500ms"})
        payloads = ["1" * 600, "2" * 600, "3"]
        self.publish(*payloads)
        self.expect("0x97", state="retrying", backlog=2)
        other.api("POST", "/sinks/s/resume")
        wait_until(lambda: len(web.messages()) >= 3)
        self.assertEqual([payload for _, payload in web.messages()], payloads)

    def test_a_two_way_bridge_replays_only_what_it_should_have_sent(self):
        remote = running(self, Mosquitto())
        reader, bridge = self.subscriber(remote), {"address": remote.address, "inbound": {"topics": ["in/#"]}}
        self.create(mqtt=bridge | {"payload": "${payload.missing}"})
        self.expect(state="running")
        reader.publish("in" + "/deep" * 190, "too many levels")
        self.publish("out")
        self.expect(deadLetters=2)
        self.node.api("PUT", self.path, {"topics": ["t/#"], "mqtt": bridge})
        self.assertEqual(self.node.api("POST", self.path + "/dead-letters/replay").json["replayed"], 1)
        self.assert_receives(reader, "out")
        self.expect(backlog=0, deadLetters=1)

    def test_an_idle_bridge_notices_a_stalled_broker(self):
        remote = running(self, Mosquitto())
        self.create(mqtt={"address": remote.address, "timeout": "500ms"})
        self.expect(state="running")
        remote.process.send_signal(signal.SIGSTOP)
        self.expect("timed out", state="retrying")

    def test_a_broker_without_mqtt_5_gets_mqtt_311(self):
        server = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        server.settimeout(harness.PATIENCE_SECONDS)
        self.create("sources", mqtt={"address": f"127.0.0.1:{server.getsockname()[1]}"})
        for level, code in ((5, 1), (0x84, 1), (4, 0)):
            peer = self.enterContext(server.accept()[0])
            self.assertIn(b"MQTT" + bytes([level]), peer.recv(1000))
            peer.sendall(bytes([0x20, 2, 0, code]))

    def test_a_wrong_password_over_mutual_tls_loses_nothing(self):
        server, client, files = self.mutual_tls()
        users = self.cluster.write("users", "")
        subprocess.run(["mosquitto_passwd", "-b", users, "bridge", "right"], check=True)
        remote = running(self, Mosquitto(
            f"cafile {client.chain}", f"certfile {server.chain}", f"keyfile {server.key}", "require_certificate true",
            f"password_file {users}"))
        self.cluster.write("password", "wrong")
        login = {"address": f"localhost:{remote.port}", "user": "bridge", "passwordFile": "password"}
        self.create(mqtt=login | {"tls": files | {"serverName": "other"}})
        self.expect("mqtt.tls", state="blocked")
        self.create(mqtt=login | {"tls": files})
        self.publish("1")
        self.expect("passwordFile", state="blocked", backlog=1)
        self.cluster.write("password", "right\r\n")
        self.expect(backlog=0, delivered=1)


@unittest.skipUnless(destinations.KCAT, destinations.REMEDY)
class KafkaTests(ConnectorTest):
    def setUp(self):
        super().setUp()
        self.kafka = running(self, Kafka())
        self.servers = {"servers": [self.kafka.address]}

    def test_the_recipe_waits_for_kafka_and_writes_headers(self):
        self.kafka.stop()
        self.recipe("telemetry", self.kafka.address)
        self.publish(*NUMBERS, "", topic="meters/7/data", user_properties=[("unit", "W"), ("mqtt-topic", "forged")])
        self.expect(self.kafka.address, state="retrying")
        self.kafka.start()
        self.expect(backlog=0)
        self.assertEqual(self.kafka.messages("telemetry"), [("meters/7/data", number) for number in [*NUMBERS, ""]])
        headers = self.kafka.records("telemetry")[0]["headers"]
        self.assertEqual(headers[::2], ["mqtt-topic", "apus-id", "unit", "apus-via"])

    def test_refused_records_become_dead_letters(self):
        too_large, not_enough_replicas = 10, 19
        self.create(kafka=self.servers | {"topic": "t", "maximumRecordSize": "2KiB"})
        self.kafka.fail_produce(too_large)
        self.publish("refused")
        self.expect(deadLetters=1)
        self.kafka.fail_produce(not_enough_replicas)
        self.publish("x" * 3000, *NUMBERS)
        self.expect(backlog=0, deadLetters=2)
        self.assertEqual([value for _, value in self.kafka.messages("t")], NUMBERS)

    def test_a_missing_topic_or_a_failed_login_blocks(self):
        self.kafka.fail_topic("t", 3)
        self.create(kafka=self.servers | {"topic": "t"})
        self.expect("Unknown topic", state="blocked")
        self.cluster.write("password", "hunter2")
        sasl = {"mechanism": "SCRAM-SHA-512", "user": "apus", "passwordFile": "password"}
        self.create(kafka=self.servers | {"topic": "u", "sasl": sasl, "timeout": "2s"})
        self.expect("SASL", state="blocked")

    def test_a_wrong_password_over_mutual_tls_loses_nothing(self):
        server, client, files = self.mutual_tls()
        tls = destinations.requiring_certificate(server, client)
        proxy = running(self, destinations.KafkaProxy(self.kafka, tls, b"\0apus\0right"))
        sasl = {"mechanism": "PLAIN", "user": "apus", "passwordFile": "password"}
        login = {"servers": [proxy.address], "tls": files, "sasl": sasl}
        self.cluster.write("password", "wrong")
        self.create(kafka=login | {"topic": "secure"})
        self.publish("1")
        self.expect("kafka.sasl", state="blocked", backlog=1)
        self.cluster.write("password", "right\n")
        self.expect(backlog=0, delivered=1)
        reader = self.subscriber(self.node, "secure")
        self.create("sources", ["secure"], kafka=login)
        self.assert_receives(reader, "1")

    def test_a_source_keeps_its_backlog_for_absent_subscribers(self):
        self.subscriber(self.node, "orders/7", client_id="kept", clean=False).disconnect()
        self.kafka.produce("orders", [("#", "bad"), ("7", "first")])
        self.recipe("orders", self.kafka.address, "sources")
        self.expect(delivered=1, deadLetters=1)
        self.client.close()
        self.node.stop()
        self.kafka.produce("orders", [("7", number) for number in NUMBERS])
        self.node.start()
        self.expect(state="running")
        reader = self.connect(self.node, "kept", clean=False, timeout=harness.PATIENCE_SECONDS)
        self.assertIn(("from", "kcat"), reader.receive().properties["user_properties"])
        self.assert_receives(reader, *NUMBERS)


@unittest.skipUnless(destinations.INITDB, destinations.REMEDY)
class PostgresTests(ConnectorTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.database = cls.enterClassContext(contextlib.closing(Postgres(cls.cluster.certificate())))
        cls.database.start()
        cls.database.run("".join(re.findall(r"^CREATE TABLE .*;$", MANUAL, re.M)))
        cls.cluster.write("postgres.secret", Postgres.password)
        cls.node.environment |= {"PGPASSWORD": Postgres.password, "PGOPTIONS": "-c default_transaction_read_only=on"}
        cls.node.environment |= {"PGTZ": "Pacific/Chatham", "PGDATESTYLE": "German"}
        cls.node.restart()

    def test_the_node_does_not_pass_on_its_time_zone_and_date_style(self):
        self.database.run("CREATE TABLE settings (topic text, zone text DEFAULT current_setting('TimeZone'), "
                          "style text DEFAULT current_setting('DateStyle'))")
        self.create(postgres=self.database.login() | {"table": "settings", "columns": {"topic": "${topic}"}})
        self.publish("1")
        self.expect(backlog=0, delivered=1)
        own = self.database.rows("SELECT current_setting('TimeZone') AS zone, current_setting('DateStyle') AS style")
        self.assertEqual(self.database.rows("SELECT zone, style FROM settings"), own)

    def test_the_recipe_binds_values_and_sets_bad_rows_aside(self):
        machine = "'); DROP TABLE readings; --"
        self.recipe("readings", self.database.address)
        self.expect(state="running")
        self.database.stop()
        values = ["1", '"warm"', "2", "?", '"3\\u0000"', "null", "4"]
        self.publish(*(f'{{"temperature": {value}}}' for value in values), topic=f"machines/{machine}/data")
        self.expect(state="retrying")
        self.database.start()
        self.expect(backlog=0, deadLetters=3)
        # The next message now looks like one that an earlier owner has committed.
        self.database.run("UPDATE apus_progress SET sequence = sequence + 1, milliseconds = 2 * milliseconds")
        self.publish('{"temperature": 5}', '{"temperature": 6}', topic=f"machines/{machine}/data")
        self.expect(backlog=0)
        # And this one like a new message after a forced recovery has lost the end of the queue.
        self.database.run("UPDATE apus_progress SET sequence = sequence + 9, milliseconds = 1")
        self.publish('{"temperature": 7}', topic=f"machines/{machine}/data")
        self.expect(backlog=0)
        rows = self.database.rows("SELECT machine, temperature FROM readings")
        self.assertEqual(rows, [(machine, value) for value in (1, 2, None, 4, 6, 7)])

    def test_refused_rows_become_letters_before_the_progress_passes_them(self):
        self.database.run("CREATE TABLE known (topic text PRIMARY KEY); INSERT INTO known VALUES ('t/known')")
        for table, check in [("prompt", ""), ("late", "INITIALLY DEFERRED")]:
            self.database.run(f"CREATE TABLE {table} (topic text REFERENCES known {check})")
            self.create(postgres=self.database.login() | {
                "table": table, "columns": {"topic": "${topic}"}, "progressTable": "apus_progress"})
            self.publish(*NUMBERS, topic="t/new")
            self.expect(state="blocked", backlog=20)
            self.publish("1", topic="t/known")
            self.expect(backlog=0, deadLetters=30, delivered=1)
            self.assertEqual(self.database.rows(f"SELECT topic FROM {table}"), [("t/known",)])

    def test_the_progress_waits_for_a_letter_that_has_no_room(self):
        self.database.run("CREATE TABLE repaired (n serial, v int)")
        postgres = self.database.login() | {"table": "repaired", "progressTable": "apus_progress"}
        self.create(postgres=postgres | {"columns": {"v": "${payload.v}"}}, deadLetters={"queueBytes": 1024})
        self.node.api("POST", self.path + "/pause")
        self.publish(*['{"w": 1}' + " " * 600] * 5, '{"v": 2}')
        self.node.api("POST", self.path + "/resume")
        self.expect("full", state="blocked")
        postgres["columns"] = {"v": "${payload.v ?? payload.w}"}
        self.assertEqual(self.node.api("PUT", self.path, {"topics": ["t/#"], "postgres": postgres}).status, 200)
        self.expect(backlog=0)
        rows = self.database.rows("SELECT v FROM repaired ORDER BY n")
        self.assertEqual(rows, [(1,)] * (5 - self.status["deadLetters"]) + [(2,)])

    def test_a_backlog_is_written_in_groups_and_in_order(self):
        self.database.run("CREATE TABLE counts (n serial, topic bytea, value int CHECK (value <> 200))")
        statement = "INSERT INTO counts (topic, value) VALUES (${topic}, ${payload});"
        self.create(postgres=self.database.login() | {"statement": statement}, batch={"messages": 150, "delay": "1s"})
        self.node.api("POST", self.path + "/pause")
        self.publish(*map(str, range(300)))
        self.node.api("POST", self.path + "/resume")
        self.expect(backlog=0, deadLetters=1)
        rows = self.database.rows("SELECT value FROM counts ORDER BY n")
        self.assertEqual(rows, [(number,) for number in range(300) if number != 200])

    def test_a_missing_table_blocks_until_it_is_created(self):
        self.create(postgres=self.database.login() | {"table": "raw", "tls": {"authoritiesFile": "server.crt"}})
        self.publish(b"\0\xff\\", b"\0\xff\\", "")
        self.expect("42P01", state="blocked", backlog=3)
        self.database.run(
            "CREATE TABLE raw (id text, topic text, time timestamptz, payload bytea UNIQUE INITIALLY DEFERRED)")
        self.expect(backlog=0, deadLetters=1)
        self.assertEqual(self.database.rows("SELECT payload FROM raw"), [("\\x00ff5c",), ("\\x",)])

    def test_the_sink_finds_the_primary_and_blames_no_message_for_a_standby(self):
        standby = self.enterContext(contextlib.closing(Postgres()))
        standby.start()
        for database in (standby, self.database):
            database.run("CREATE TABLE moved (v int)")
        standby.stop()
        (standby.directory / "data/standby.signal").touch()
        standby.start()
        down = self.enterContext(contextlib.closing(Port()))
        postgres = self.database.login() | {"table": "moved", "columns": {"v": "${payload}"}}
        self.create(postgres=postgres | {"address": [down.address, standby.address, self.database.address]})
        self.publish("1")
        self.expect(backlog=0, delivered=1)

        self.addCleanup(self.database.run, "SELECT pg_reload_conf()")
        self.addCleanup(self.database.run, "ALTER SYSTEM RESET default_transaction_read_only")
        self.database.run("ALTER SYSTEM SET default_transaction_read_only = on")
        self.database.run("SELECT pg_reload_conf()")
        wait_until(lambda: self.database.run("SHOW transaction_read_only") == "on\n")
        self.publish("2")
        self.expect("session is read-only", state="retrying", backlog=1)
        self.assertNotIn("skip", self.status["lastError"])
        standby.run("SELECT pg_promote()")
        self.expect(backlog=0, deadLetters=0)
        self.assertEqual([one.rows("SELECT v FROM moved") for one in (self.database, standby)], [[(1,)], [(2,)]])

    def test_a_state_of_the_server_blames_no_message(self):
        self.database.run("CREATE FUNCTION full_disk(text) RETURNS void LANGUAGE plpgsql AS "
                          "'BEGIN RAISE disk_full; END'")
        self.create(postgres=self.database.login() | {
            "address": f"{self.database.address}, {self.database.address}", "statement": "SELECT full_disk(${topic})"})
        self.publish("1")
        wait_until(lambda: self.node.api("GET", self.path).json["retried"] > 2)
        self.expect("53100", backlog=1, deadLetters=0)
        self.assertNotIn("skip", self.status["lastError"])

    def test_a_login_uses_only_the_definition(self):
        self.cluster.write("wrong", "wrong")
        for fields, error in (({"passwordFile": None}, "no password"), ({"tls": True}, "certificate"),
                              ({"passwordFile": "wrong"}, "authentication failed")):
            self.create(postgres=self.database.login() | {"table": "readings"} | fields)
            self.expect(error, state="blocked")
