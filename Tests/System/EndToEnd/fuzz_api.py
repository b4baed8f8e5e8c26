#!/usr/bin/env python3
"""Runs schemathesis against a cluster of three nodes. `make fuzz-api` installs it and calls this script.

Arguments are passed on to `schemathesis run`. Afterwards every node must still be running and serve clients.
"""

import os
import pathlib
import subprocess
import sys

import harness

# These operations would take the cluster apart if a generated request named one of its nodes. They get the ID of
# a node that does not exist.
MEMBERSHIP = "^(drainNode|leaveCluster|removeNode)$"

# The API rightly refuses some requests that match the schema: an invented cursor, a malformed topic filter, members
# that exclude each other. Those responses must still be documented, which the other checks verify.
EXCLUDED_CHECK = "positive_data_acceptance"

HOOKS = {"SCHEMATHESIS_HOOKS": "fuzz_api_hooks", "PYTHONPATH": str(pathlib.Path(__file__).resolve().parent),
         "PYTHONDONTWRITEBYTECODE": "1"}

CONFIGURATION = """
[checks.negative_data_rejection]
expected-statuses = [400, 404, 405, 412, 413, 414, 415, 422]

[[operations]]
include-operation-id-regex = "{membership}"
parameters = {{ "path.node" = 4711 }}

# 504 is the regular result of a request to which no device replies.
[[operations]]
include-operation-id = "request"
checks.not_a_server_error.expected-statuses = ["2xx", "4xx", 504]
"""


def main():
    with harness.Cluster() as cluster:
        key = cluster.add_key()
        nodes = cluster.start(3, {"admin.apiKeyFile": cluster.directory / "keys"})
        configuration = cluster.write("schemathesis.toml", CONFIGURATION.format(membership=MEMBERSHIP))
        done = subprocess.run(
            [pathlib.Path(sys.executable).with_name("schemathesis"), "--config-file", configuration, "run",
             f"{nodes[1].url}/api/v1/openapi.json", "--header", f"Authorization: Bearer {key}", "--checks", "all",
             "--exclude-checks", EXCLUDED_CHECK, "--max-examples", "30", "--request-timeout", "20", *sys.argv[1:]],
            cwd=cluster.directory, env=os.environ | HOOKS, check=False)
        for node in nodes:
            node.wait_ready()
        return done.returncode


if __name__ == "__main__":
    sys.exit(main())
