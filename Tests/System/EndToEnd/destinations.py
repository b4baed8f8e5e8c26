"""The systems that sinks and sources connect to. Each keeps its loopback address between `stop` and `start`."""

import collections
import contextlib
import ctypes
import glob
import http.server
import json
import os
import pathlib
import shutil
import signal
import socket
import socketserver
import ssl
import struct
import subprocess
import tempfile
import threading

import harness
from mqtt_client import Client, prefixed

MOSQUITTO = shutil.which("mosquitto", path=os.environ["PATH"] + ":/usr/sbin")
INITDB = max(glob.glob("/usr/lib/postgresql/*/bin/initdb"), default=shutil.which("initdb"))
PGBOUNCER = shutil.which("pgbouncer", path=os.environ["PATH"] + ":/usr/sbin")
KCAT = shutil.which("kcat")
REMEDY = "run Packaging/install-deps.sh --connectors"

Request = collections.namedtuple("Request", "path headers body")


class Port:
    """A port that the kernel gives to nobody else. It refuses connections until a server listens on it."""

    def __init__(self):
        self.socket = socket.socket()
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind(("127.0.0.1", 0))
        self.port = self.socket.getsockname()[1]
        self.address = f"127.0.0.1:{self.port}"

    def is_open(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def stop(self):
        pass

    def close(self):
        self.stop()
        self.socket.close()


class Web(Port):
    """`respond` maps a `Request` to a status, or to (status, headers, body). `accepted` has those with 2xx."""

    def __init__(self, respond=lambda _: 200, tls=None):
        super().__init__()
        self.respond, self.tls, self.accepted, self.server = respond, tls, [], None
        self.url = f"{'https' if tls else 'http'}://{self.address}"

    def start(self):
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", self.port), WebHandler)
        self.server.web, self.server.handle_error = self, lambda *_: None
        if self.tls:
            self.server.socket = self.tls.wrap_socket(self.server.socket, server_side=True)
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self):
        server, self.server = self.server, None
        if server:
            server.shutdown()
            server.server_close()

    def members(self):
        return [member for request in self.accepted for member in json.loads(request.body)]

    def messages(self):
        return [(member["topic"], member.get("payload")) for member in self.members()]


class WebHandler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        web, length = self.server.web, int(self.headers["Content-Length"])
        request = Request(self.path, self.headers, self.rfile.read(length))
        if web.server is not self.server or len(request.body) < length:
            raise ConnectionAbortedError
        response = web.respond(request)
        status, headers, body = (response, {}, b"") if isinstance(response, int) else response
        if status < 300:
            web.accepted.append(request)
        self.send_response(status)
        for name, value in (headers | {"Content-Length": len(body)}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def requiring_certificate(server, client):
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=client.chain)
    context.load_cert_chain(server.chain, server.key)
    context.verify_mode = ssl.CERT_REQUIRED
    return context


class Program(Port):
    def __init__(self):
        super().__init__()
        self.directory, self.process = pathlib.Path(tempfile.mkdtemp(prefix="apus-destination-")), None

    @property
    def log(self):
        return (self.directory / "log").read_text(errors="replace")

    def launch(self, command, is_ready, **options):
        with open(self.directory / "log", "a") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, cwd=self.directory, **options)
        harness.wait_until(lambda: self.process.poll() is not None or is_ready(), f"{command[0]} starts")
        assert self.process.poll() is None, self.log

    def stop(self):
        if self.process:
            self.process.send_signal(signal.SIGCONT)
            self.process.send_signal(signal.SIGINT)
            self.process.wait(harness.PATIENCE_SECONDS)

    def close(self):
        super().close()
        shutil.rmtree(self.directory)


class Mosquitto(Program):
    def __init__(self, *options):
        super().__init__()
        lines = [f"listener {self.port} 127.0.0.1", "allow_anonymous true", "user root", "persistence true",
                 "max_queued_messages 1000000", "set_tcp_nodelay true", *options]
        (self.directory / "conf").write_text("\n".join(lines) + "\n")

    def start(self):
        self.launch([MOSQUITTO, "-c", "conf"], self.is_open)

    def connect(self, client_id="", **options):
        return Client(self.address, client_id, **options)


class Postgres(Program):
    password = "it's a \\secret"

    def __init__(self, certificate=None):
        super().__init__()
        self.programs = pathlib.Path(INITDB).parent
        # PostgreSQL refuses to run as root.
        self.user = "nobody" if os.getuid() == 0 else None
        self.options = ["--fsync=off", "--listen_addresses=127.0.0.1", f"--port={self.port}", "--shared_buffers=16MB",
                        f"--unix_socket_directories={self.directory}"]
        (self.directory / "password").write_text(self.password)
        if certificate:
            chain, key = (shutil.copy(path, self.directory) for path in certificate)
            self.options += ["--ssl=on", f"--ssl_cert_file={chain}", f"--ssl_key_file={key}"]
        for path in [self.directory, *self.directory.iterdir()] if self.user else []:
            shutil.chown(path, self.user)
        subprocess.run(
            [INITDB, "--no-sync", "--no-locale", "--encoding=UTF8", "--username=apus", "--pwfile=password",
             "--auth-local=trust", "--auth-host=scram-sha-256", "data"],
            cwd=self.directory, user=self.user, check=True, capture_output=True)

    def start(self):
        self.launch([self.programs / "postgres", "-D", "data", *self.options],
                    lambda: self.is_open() and self.psql("SELECT").returncode == 0, user=self.user)

    def psql(self, text):
        command = [self.programs / "psql", "-XAt", "-h", self.directory, "-p", str(self.port), "-c", text]
        return subprocess.run([*command, "postgres", "apus"], capture_output=True, encoding="utf-8")

    def run(self, text):
        done = self.psql(text)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def rows(self, query):
        text = self.run(f"SELECT json_agg(q) FROM ({query}) q").strip()
        return [tuple(row.values()) for row in json.loads(text or "[]")]

    @contextlib.contextmanager
    def hanging(self):
        """Suspends the server and its sessions. The kernel still accepts connections and data for them."""
        sessions = self.rows("SELECT pid FROM pg_stat_activity WHERE client_addr IS NOT NULL")

        def send(number):
            for [pid] in [[self.process.pid], *sessions]:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, number)
        send(signal.SIGSTOP)
        try:
            yield
        finally:
            send(signal.SIGCONT)

    def login(self):
        return {"address": self.address, "database": "postgres", "user": "apus", "passwordFile": "postgres.secret"}


class PgBouncer(Program):
    def __init__(self, database, *options):
        super().__init__()
        self.user = database.user
        (self.directory / "users").write_text(f'"apus" "{database.password}"\n')
        (self.directory / "conf").write_text(
            f"[databases]\npostgres = host=127.0.0.1 port={database.port}\n[pgbouncer]\nlisten_addr = 127.0.0.1\n"
            f"listen_port = {self.port}\nunix_socket_dir =\nauth_type = scram-sha-256\nauth_file = users\n"
            "pool_mode = transaction\n" + "".join(option + "\n" for option in options))
        if self.user:
            shutil.chown(self.directory, self.user)

    def start(self):
        self.launch([PGBOUNCER, "conf"], self.is_open, user=self.user)


class Kafka:
    """librdkafka's mock cluster, in this process. It keeps only 5 MiB for each partition.

    It checks no sequence numbers. `relays.KafkaLink` adds that.
    """

    PRODUCE, FETCH, OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR = 0, 1, 8, 9, 10

    def __init__(self, brokers=1):
        self.library = library = ctypes.CDLL("librdkafka.so.1")
        for function in (library.rd_kafka_conf_new, library.rd_kafka_new, library.rd_kafka_mock_cluster_new):
            function.restype = ctypes.POINTER(ctypes.c_byte)
        library.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p
        settings = library.rd_kafka_conf_new()
        library.rd_kafka_conf_set_log_cb(settings, None)
        self.client = library.rd_kafka_new(0, settings, None, ctypes.c_size_t(0))
        self.cluster = library.rd_kafka_mock_cluster_new(self.client, brokers)
        self.address = library.rd_kafka_mock_cluster_bootstraps(self.cluster).decode()

    def start(self):
        self.library.rd_kafka_mock_broker_set_up(self.cluster, 1)

    def stop(self):
        self.library.rd_kafka_mock_broker_set_down(self.cluster, 1)

    def close(self):
        self.library.rd_kafka_mock_cluster_destroy(self.cluster)
        self.library.rd_kafka_destroy(self.client)

    def fail(self, request, *codes):
        """The next requests of this kind get these errors."""
        errors = (ctypes.c_int * len(codes))(*codes)
        self.library.rd_kafka_mock_push_request_errors_array(self.cluster, request, ctypes.c_size_t(len(codes)), errors)

    def fail_produce(self, *codes):
        self.fail(self.PRODUCE, *codes)

    def heal(self, request):
        self.library.rd_kafka_mock_clear_request_errors(self.cluster, request)

    def limit_version(self, request, most):
        self.library.rd_kafka_mock_set_apiversion(self.cluster, request, 0, most)

    def create_topic(self, topic, partitions):
        self.library.rd_kafka_mock_topic_create(self.cluster, topic.encode(), partitions, 1)

    def set_leader(self, topic, partition, broker):
        self.library.rd_kafka_mock_partition_set_leader(self.cluster, topic.encode(), partition, broker)

    def request(self, kind, version, body):
        """Returns the response without its size and correlation ID."""
        host, port = self.address.split(":")
        with socket.create_connection((host, int(port)), harness.PATIENCE_SECONDS) as link:
            framed = struct.pack("!hhih", kind, version, 0, -1) + body
            link.sendall(struct.pack("!I", len(framed)) + framed)
            return link.recv(int.from_bytes(link.recv(4, socket.MSG_WAITALL), "big"), socket.MSG_WAITALL)[4:]

    def offset(self, group, topic, partition=0):
        """Returns -1 if the group has none."""
        body = prefixed(group) + struct.pack("!i", 1) + prefixed(topic) + struct.pack("!ii", 1, partition)
        return struct.unpack_from("!q", self.request(self.OFFSET_FETCH, 1, body), 14 + len(topic))[0]

    def set_offset(self, group, topic, offset, partition=0):
        """An offset of -1 is as good as an expired one."""
        self.request(self.OFFSET_COMMIT, 0, prefixed(group) + struct.pack("!i", 1) + prefixed(topic)
                     + struct.pack("!iiq", 1, partition, offset) + prefixed(""))

    def fail_topic(self, topic, code):
        self.library.rd_kafka_mock_topic_set_error(self.cluster, topic.encode(), code)

    def kcat(self, *arguments, stdin=""):
        return subprocess.run([KCAT, "-b", self.address, *arguments], input=stdin, capture_output=True, text=True,
                              check=True, timeout=harness.PATIENCE_SECONDS).stdout

    def produce(self, topic, pairs, partition=-1):
        self.kcat("-P", "-t", topic, "-p", str(partition), "-K:", "-H", "from=kcat", "-X", "enable.idempotence=true",
                  stdin="".join(f"{key}:{value}\n" for key, value in pairs))

    def records(self, topic):
        lines = self.kcat("-C", "-t", topic, "-e", "-J", "-X", "fetch.wait.max.ms=10").splitlines()
        return [json.loads(line) for line in lines]

    def messages(self, topic):
        return [(record["key"], record["payload"]) for record in self.records(topic)]


class KafkaProxy(socketserver.ThreadingTCPServer):
    """Adds TLS and SASL PLAIN to the mock cluster, and advertises its own port."""

    daemon_threads = True
    SASL_HANDSHAKE, API_VERSIONS, SASL_AUTHENTICATE, AUTHENTICATION_FAILED = 17, 18, 36, 58

    def __init__(self, kafka, tls, login):
        super().__init__(("127.0.0.1", 0), None)
        self.tls, self.login, self.ports = tls, login, (int(kafka.address.split(":")[1]), self.server_address[1])
        self.address = f"127.0.0.1:{self.ports[1]}"

    def start(self):
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def close(self):
        self.shutdown()
        self.server_close()

    def finish_request(self, plain, _):
        with (contextlib.suppress(OSError), self.tls.wrap_socket(plain, server_side=True) as client,
              client.makefile("rb") as requests, socket.create_connection(("127.0.0.1", self.ports[0])) as broker):
            while request := requests.read(int.from_bytes(requests.read(4), "big")):
                response = request[4:8] + self.respond(request, broker)
                client.sendall(struct.pack("!I", len(response)) + response)

    def respond(self, request, broker):
        """Returns the response without its correlation ID."""
        kind, version = struct.unpack_from("!HH", request)
        if kind == self.SASL_HANDSHAKE:
            return struct.pack("!HIH5s", 0, 1, 5, b"PLAIN")
        if kind == self.SASL_AUTHENTICATE:
            return struct.pack("!HhI", 0 if request.endswith(self.login) else self.AUTHENTICATION_FAILED, -1, 0)
        broker.sendall(struct.pack("!I", len(request)) + request)
        body = broker.recv(int.from_bytes(broker.recv(4, socket.MSG_WAITALL), "big"), socket.MSG_WAITALL)[4:]
        if kind == self.API_VERSIONS and version < 3:
            count = int.from_bytes(body[2:6], "big") + 2
            return struct.pack("!HI6H", 0, count, self.SASL_HANDSHAKE, 0, 1, self.SASL_AUTHENTICATE, 0, 0) + body[6:]
        return body.replace(*(b"127.0.0.1" + struct.pack("!I", port) for port in self.ports))


def running(test, destination):
    """Starts a destination, and closes it after the test."""
    test.enterContext(contextlib.closing(destination)).start()
    return destination
