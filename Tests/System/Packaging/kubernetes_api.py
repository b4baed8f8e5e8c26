"""Just enough of a Kubernetes API server, on loopback, for the chart's `lookup` calls."""

import contextlib
import http.server
import json
import tempfile
import threading

KINDS = {"v1": ["Pod", "Secret", "Service", "ConfigMap"], "apps/v1": ["StatefulSet"],
         "policy/v1": ["PodDisruptionBudget"]}


def prefix(version):
    return "/api/v1" if version == "v1" else f"/apis/{version}"


def documents(objects, namespace):
    """Maps each path to its response."""
    groups = [{"name": version.split("/")[0], "versions": [{"groupVersion": version, "version": "v1"}]}
              for version in KINDS if version != "v1"]
    found = {"/version": {"major": "1", "minor": "33", "gitVersion": "v1.33.0"},
             "/api": {"versions": ["v1"]}, "/apis": {"groups": groups}}
    for version, kinds in KINDS.items():
        found[prefix(version)] = {"groupVersion": version, "resources": [
            {"name": kind.lower() + "s", "kind": kind, "namespaced": True, "verbs": ["get"]} for kind in kinds]}
        for entry in objects:
            if entry["kind"] in kinds:
                path = f"{prefix(version)}/namespaces/{namespace}/{entry['kind'].lower()}s/{entry['metadata']['name']}"
                found[path] = entry | {"apiVersion": version}
    return found


@contextlib.contextmanager
def serving(objects, namespace):
    """Yields the path of a kubeconfig file for a server that has these objects."""
    responses = documents(objects, namespace)

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            response = responses.get(self.path.split("?")[0])
            self.send_response(200 if response else 404)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(response or {}).encode())

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server, tempfile.NamedTemporaryFile("w") as file:
        json.dump({"apiVersion": "v1", "kind": "Config", "current-context": "test",
                   "clusters": [{"name": "test", "cluster": {"server": f"http://127.0.0.1:{server.server_port}"}}],
                   "contexts": [{"name": "test", "context": {"cluster": "test"}}]}, file)
        file.flush()
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield file.name
        finally:
            server.shutdown()
