"""Runs the command lines of `command_line_contract.json` in folders of their own, against mock servers.

In that file, `@NAME` stands for one of the `macros`, for `PID`, or for the port of a mock: `API`, `MQTT` or `CLOSED`.
"""

import contextlib
import http.server
import json
import os
import re
import shlex
import socket
import socketserver
import subprocess
import tempfile
import threading
import urllib.parse
from pathlib import Path

import harness

PERF = harness.BINARY + "-perf"
RECORD = json.loads(Path(__file__).with_name("command_line_contract.json").read_text(encoding="utf-8"))
TLS_HANDSHAKE = 22


class API(http.server.BaseHTTPRequestHandler):
    """Records a request, and refuses it. A name such as `status-503` chooses the response."""

    def respond(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        url = urllib.parse.urlsplit(self.path)
        fields = dict(urllib.parse.parse_qsl(url.query, True))
        fields |= {name: self.headers[name] for name in ("If-Match", "Idempotency-Key") if name in self.headers}
        fields |= json.loads(body) if body.startswith(b"{") else {}
        self.server.seen.append({f"{self.command} {url.path.removeprefix('/api/v1')}": fields})
        status = int((re.findall(r"status-(\d+)", self.path) or [404])[0])
        problem = {"code": "notFound", "detail": "no", "status": status}
        text = json.dumps({"items": []} if status == 200 else problem).encode()
        head = b"HTTP/1.1 %d No\r\nConnection: close\r\nContent-Length: %d\r\n\r\n" % (status, len(text))
        self.wfile.write(head + text)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = respond

    def log_message(self, *_):
        pass


class MQTT(socketserver.BaseRequestHandler):
    """Records how a client connects, and closes the connection."""

    def handle(self):
        data = self.request.recv(4096)
        if found := re.match(rb"(?s)\x10..?\x00(?:\x04MQTT|\x06MQIsdp)(.)(.)(..)(.*)", data):
            texts = [text.decode() for text in re.findall(rb"[ -~]{2,}", found[4]) if b"apus-perf" not in text]
            self.server.seen.append({
                "level": found[1][0], "flags": found[2][0], "keepAlive": int.from_bytes(found[3]), "texts": texts})
        elif data:
            self.server.seen.append("TLS" if data[0] == TLS_HANDSHAKE else data.split(b" HTTP")[0].decode("latin-1"))


class Sandbox(contextlib.ExitStack):
    """Runs one command at a time. `seen` has what the mocks received from the latest."""

    def __init__(self):
        super().__init__()
        self.directory = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="apus-e2e-")))
        (self.directory / "apus").symlink_to(harness.BINARY)
        (self.directory / "apus-perf").symlink_to(PERF)
        # It is bound but does not listen, so that it refuses every connection.
        closed = self.enter_context(socket.socket())
        closed.bind(("127.0.0.1", 0))
        self.seen = []
        self.names = RECORD["macros"] | {
            "API": self.serve(API), "MQTT": self.serve(MQTT), "CLOSED": closed.getsockname()[1], "PID": os.getpid()}

    def serve(self, handler):
        server = self.enter_context(socketserver.TCPServer(("127.0.0.1", 0), handler))
        server.socket.listen(512)
        server.seen, server.handle_error = self.seen, lambda *_: None
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        self.callback(server.shutdown)
        return server.server_address[1]

    def expand(self, text):
        return re.sub(r"@([A-Z]+\d*)", lambda name: self.expand(str(self.names[name[1]])), text)

    def new_folder(self):
        """A folder with the recorded `files`."""
        folder = Path(tempfile.mkdtemp(dir=self.directory))
        for name, text in RECORD["files"].items():
            (folder / name).parent.mkdir(exist_ok=True)
            (folder / name).write_text(self.expand(text))
        return folder

    def run(self, line, folder=None, stdin="secret\n"):
        folder = folder or self.new_folder()
        environment = {
            "PATH": f"{self.directory}:/usr/bin:/bin", "HOME": folder, "TMPDIR": folder, "TERM": "dumb",
            "INPUTRC": "/dev/null", "APUSCTL_URL": self.expand("127.0.0.1:@API")}
        self.seen.clear()
        # In a session of its own, a command finds no terminal on which to prompt for a password.
        return subprocess.run(
            shlex.split(self.expand(line)), cwd=folder, env=environment, input=stdin, capture_output=True, text=True,
            errors="replace", start_new_session=True, timeout=harness.PATIENCE_SECONDS)
