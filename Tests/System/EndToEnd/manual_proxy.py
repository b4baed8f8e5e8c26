"""Runs the nginx configuration of the manual in front of a node."""

import contextlib
import os
import pathlib
import re
import shutil
import socket
import subprocess
import tempfile
import unittest

import harness

NGINX = shutil.which("nginx", path=os.environ["PATH"] + ":/usr/sbin")
needs_nginx = unittest.skipUnless(NGINX, "nginx is missing; run Packaging/install-deps.sh --haproxy")
PREFIX = "/apus"


def configurations():
    """Every nginx configuration in the manual."""
    pages = sorted((harness.ROOT / "Docs").rglob("*.md"))
    return [text for page in pages for text in re.findall(r"nginx.conf <<'END'\n(.*?)\nEND", page.read_text(), re.S)]


def decoding(text):
    """The configuration with a path in `proxy_pass`, which makes nginx decode the request's path."""
    changed, count = re.subn(r"if \(\$request_uri .*", "proxy_pass http://127.0.0.1:8091/;", text)
    assert count == 1, text
    return changed


@contextlib.contextmanager
def nginx(text, node):
    """Yields the address of the proxy, which serves the node's HTTP listener below `PREFIX`."""
    with tempfile.TemporaryDirectory() as folder, socket.create_server(("127.0.0.1", 0)) as port:
        port.setblocking(False)
        address = f"127.0.0.1:{port.getsockname()[1]}"
        addresses = {"8080": address, "8091": node.listeners["http"], "8083": node.listeners["ws"]}
        text = re.sub(r"127\.0\.0\.1:(\d+)", lambda match: addresses[match[1]], text)
        paths = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        pathlib.Path(folder, "nginx.conf").write_text(text.replace("http {", "http {" + paths))
        # nginx takes over the listening sockets that this variable names.
        with subprocess.Popen([NGINX, "-p", folder, "-c", "nginx.conf", "-e", "nginx.log"],
                              env={"NGINX": f"{port.fileno()};"}, pass_fds=[port.fileno()]) as process:
            try:
                yield address
            finally:
                process.terminate()
