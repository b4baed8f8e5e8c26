"""A PostgreSQL server with the tables of EMQX and of mosquitto-go-auth, for the login method `postgres`."""

import base64
import hashlib

from destinations import Postgres

TABLES = """
CREATE TABLE mqtt_user (id serial, username text UNIQUE, password_hash text, salt text, is_superuser boolean);
CREATE TABLE mqtt_acl (id serial, username text, permission text, action text, topic text, qos smallint,
                       retain smallint, ipaddress text DEFAULT '127.0.0.1');
CREATE INDEX ON mqtt_acl (username);
CREATE TABLE test_user (id bigint, username varchar(100), password_hash varchar(200), is_admin boolean);
CREATE TABLE test_acl (test_user_id bigint, topic varchar(200), rw int);
"""
QUERY = "SELECT password_hash, salt, is_superuser FROM mqtt_user WHERE username = ${username} LIMIT 1"
RULES_QUERY = ("SELECT permission, action, topic, ipaddress, qos, retain FROM mqtt_acl "
               "WHERE username = ${username} and ipaddress = ${peerhost}")


def digest(text, name="sha256"):
    return hashlib.new(name, text.encode()).hexdigest()


def go_auth_hash(name="sha512", length=64, salt_text="c2l4dGVlbiBieXRlcy4uLg=="):
    """Hashes the password "secret". `salt_text` is how the salt is written."""
    key = hashlib.pbkdf2_hmac(name, b"secret", b"sixteen bytes...", 1000, length)
    return f"PBKDF2${name}$1000${salt_text}${base64.b64encode(key).decode()}"


def literal(value):
    return "NULL" if value is None else "'" + str(value).replace("'", "''") + "'"


SECRET_HASH = digest("secretsalt")


class LoginDatabase(Postgres):
    def reset(self):
        self.run("DROP TABLE IF EXISTS mqtt_user, mqtt_acl, test_user, test_acl;" + TABLES)

    def insert(self, table, *rows):
        self.run(f"INSERT INTO {table} VALUES " + ", ".join(f"({', '.join(map(literal, row))})" for row in rows))

    def add_user(self, name, password_hash=SECRET_HASH, salt="salt", is_superuser=False):
        self.insert("mqtt_user (username, password_hash, salt, is_superuser)",
                    (name, password_hash, salt, is_superuser))

    def add_rule(self, user, permission, action, topic, qos=None, retain=None):
        self.insert("mqtt_acl (username, permission, action, topic, qos, retain)",
                    (user, permission, action, topic, qos, retain))

    def add_fleet(self, count):
        """Adds device-1 with the password secret-1, and so on."""
        self.run("INSERT INTO mqtt_user (username, password_hash, salt) SELECT 'device-' || n, "
                 "encode(sha256(('secret-' || n || md5(n::text))::bytea), 'hex'), md5(n::text) "
                 f"FROM generate_series(1, {count}) n; ANALYZE mqtt_user")

    def login_connections(self):
        return int(self.run("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'apus-login'"))

    def method(self, cluster, **changes):
        """The section authentication.postgres."""
        return {"address": [self.address], "database": "postgres", "user": "apus", "query": QUERY, "hash": "sha256",
                "passwordFile": str(cluster.write("postgres.password", self.password)), "timeout": "5s"} | changes

    def node_options(self, cluster, **changes):
        own = {f"authentication.postgres.{name}": value for name, value in self.method(cluster, **changes).items()}
        return own | {"authentication.order": "postgres"}
