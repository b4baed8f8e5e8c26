"""The recipes of Docs/Reference/SINK-RECIPES.md against InfluxDB, ClickHouse, and PostgreSQL behind PgBouncer."""

import contextlib
import json
import re
import urllib.parse

import harness
from destinations import PgBouncer, Postgres, Program, running
from test_connectors import MORE, ConnectorTest

TABLES = {name: text for text, name in re.findall(r"```sql\n(CREATE TABLE (\w+).*?)```", MORE, re.S)}
COUNT = 1000


def device_time(number):
    return f"2026-01-02T03:{number // 60:02}:{number % 60:02}"


class InfluxDB(Program):
    def start(self):
        (self.directory / "conf").write_text(
            'reporting-enabled = false\nbind-address = "127.0.0.1:0"\n[meta]\ndir = "meta"\n'
            f'[data]\ndir = "data"\nwal-dir = "wal"\n[http]\nbind-address = "{self.address}"\n')
        self.launch(["influxd", "run", "-config", "conf"], self.is_open)

    def run(self, query):
        response = harness.request(self.address, "POST", "/query?db=iot&q=" + urllib.parse.quote(query))
        return [series["values"][0][1:] for series in response.json["results"][0].get("series", [])]


class ClickHouse(Program):
    def start(self):
        (self.directory / "conf.xml").write_text(
            f"<yandex><listen_host>127.0.0.1</listen_host><http_port>{self.port}</http_port><path>./</path>"
            "<logger><console>1</console><level>warning</level></logger>"
            "<mark_cache_size>1000000</mark_cache_size><profiles><default/></profiles><quotas><default/></quotas>"
            "<users><default><password/><networks><ip>127.0.0.1</ip></networks><profile>default</profile>"
            "<quota>default</quota></default></users></yandex>")
        self.launch(["/usr/sbin/clickhouse-server", f"--config-file={self.directory}/conf.xml"], self.is_open)

    def run(self, query):
        response = harness.request(self.address, "POST", "/", query.encode())
        assert response.status == 200, response.text
        return response.text.strip()


class RecipeTests(ConnectorTest):
    def deliver(self, recipe, server, topic, payload):
        """Sends a backlog that has one message which is not JSON."""
        self.recipe(recipe, server.address)
        self.node.api("POST", self.path + "/pause")
        self.publish("offline", *(json.dumps(payload(number)) for number in range(COUNT)), topic=topic)
        self.node.api("POST", self.path + "/resume")
        self.expect(backlog=0, delivered=COUNT, deadLetters=1)

    def test_zigbee2mqtt_and_tasmota_reach_influxdb(self):
        influx = running(self, InfluxDB())
        influx.run("CREATE DATABASE iot")
        self.deliver("zigbee", influx, "zigbee2mqtt/Living room", lambda number: {
            "linkquality": number, "battery": 99.5 if number % 2 else None, "update": {"state": 'is "idle"'}})
        query = "SELECT count(linkquality), count(battery), count(update_state) FROM zigbee WHERE device='Living room'"
        self.assertEqual(influx.run(query), [[COUNT, COUNT / 2, COUNT]])
        self.deliver("tasmota", influx, "tele/plug/SENSOR", lambda number: {"Time": device_time(number)} | (
            {"ENERGY": {"Power": 1500}} if number % 2 else {"AM2301": {"Temperature": 21}}))
        query = "SELECT sum(kilowatts), count(celsius) FROM tasmota WHERE time > '2026-01-02' AND time < '2026-01-03'"
        self.assertEqual(influx.run(query), [[1.5 * COUNT / 2, COUNT / 2]])

    def test_the_things_stack_reaches_clickhouse(self):
        clickhouse = running(self, ClickHouse())
        clickhouse.run(TABLES["uplinks"])
        self.deliver("uplinks", clickhouse, 'v3/farm@ttn/devices/a "b", c/up', lambda number: {
            "received_at": device_time(number) + ".123456789Z",
            "uplink_message": {"frm_payload": "AJk=", "rx_metadata": [{"rssi": -80}]} if number % 2 else {}})
        query = "SELECT count(), uniqExact(time), any(device), min(rssi), max(data) FROM uplinks"
        self.assertEqual(clickhouse.run(query), f'{COUNT}\t{COUNT}\ta "b", c\t-80\t0099')

    def test_senml_reaches_postgresql_behind_pgbouncer(self):
        database = self.enterContext(contextlib.closing(Postgres()))
        database.start()
        database.run(TABLES["measurements"])
        self.cluster.write("postgres.secret", database.password)
        self.deliver("measurements", running(self, PgBouncer(database)), "senml/7", lambda number: [
            {"bn": "dev:7:", "bt": 1_700_000_000 + number, "bu": "A", "n": "current", "v": 1.5},
            {"n": "voltage", "u": "V", "t": -0.5, "v": 230}])
        rows = database.rows("SELECT name, unit, count(DISTINCT time), sum(value) FROM measurements GROUP BY 1, 2")
        self.assertCountEqual(
            rows, [("dev:7:current", "A", COUNT, 1.5 * COUNT), ("dev:7:voltage", "V", COUNT, 230 * COUNT)])

    def test_a_sink_follows_a_failover_behind_two_pools(self):
        def restart_as_standby(database):
            database.stop()
            (database.directory / "data/standby.signal").touch()
            database.start()
        old, new = databases = [self.enterContext(contextlib.closing(Postgres())) for _ in range(2)]
        for database in databases:
            database.start()
            database.run("CREATE TABLE moved (v int)")
        restart_as_standby(new)
        self.cluster.write("postgres.secret", old.password)
        pools = [running(self, PgBouncer(database)).address for database in (new, old)]
        self.create(postgres=old.login() | {"address": pools, "table": "moved", "columns": {"v": "${payload}"}})
        self.publish("1")
        self.expect(backlog=0, delivered=1)
        restart_as_standby(old)
        new.run("SELECT pg_promote()")
        self.publish("2")
        self.expect(backlog=0, delivered=2, deadLetters=0)
        self.assertEqual([one.rows("SELECT v FROM moved") for one in databases], [[(1,)], [(2,)]])
