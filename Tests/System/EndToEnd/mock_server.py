"""An HTTP server on loopback that stands in for a callback or a key set."""

import collections
import http.server
import json
import ssl
import threading
import urllib.parse

# `form` has the fields of a posted form, or else those of the query.
Request = collections.namedtuple("Request", "path headers json form")


class MockServer(http.server.ThreadingHTTPServer):
    """`respond` takes a `Request` and returns (status, body) or (status, body, headers).

    A body other than bytes is sent as JSON. If `respond` returns None, the request hangs until the server is closed.
    """

    request_queue_size = 256

    def __init__(self, respond, certificate=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.respond, self.requests, self.closing = respond, [], threading.Event()
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server_port}"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate.chain, certificate.key)
            self.socket = context.wrap_socket(self.socket, server_side=True)
            self.url = self.url.replace("127.0.0.1", "localhost")
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def handle_error(self, request, client_address):
        """The broker closes the connection of a request that has timed out."""

    def close(self):
        self.closing.set()
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        is_form = self.headers["Content-Type"] == "application/x-www-form-urlencoded"
        form = dict(urllib.parse.parse_qsl(body.decode() if is_form else self.path.partition("?")[2], True))
        request = Request(self.path, self.headers, json.loads(body) if body and not is_form else None, form)
        self.server.requests.append(request)
        response = self.server.respond(request)
        if response is None:
            self.server.closing.wait(60)
            self.close_connection = True
            return
        status, body, headers = (*response, {})[:3]
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response(status)
        for name, value in ({"Content-Length": len(body)} | headers).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST

    def log_message(self, *_):
        pass
