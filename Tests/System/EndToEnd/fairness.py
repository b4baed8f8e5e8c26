#!/usr/bin/env -S python3 -B
"""Runs `apus-perf fairness` with each aggressor against a new node with two loops and a new cluster of three.

Prints what the quiet tenant lost. The exit status is 1 if it lost a message, a connection, a login or a health check,
or if its p99 in the noisy phases exceeded --p99. APUS_BINARY names the broker; apus-perf must be beside it.
"""

import argparse
import collections
import contextlib
import os
import re
import subprocess
import sys
import time

import harness
from mock_server import MockServer

AGGRESSORS = ["quota", "fan-out", "flood", "pair-flood", "slow-subscriber", "slow-member", "backlog", "broadcast",
              "subscribe", "retained", "logins", "rules", "users", "api", "callback", "webhook"]
# These run another aggressor against a broker that depends on a slow outside service.
SERVICE_AGGRESSORS = {"callback": "logins", "webhook": "subscribe"}
PASSWORD = "secret"
SUMMARY = re.compile(r"quiet tenant: (\d+) lost, (\d+) refused, (\d+) disconnects, (\d+) failed logins, "
                     r"(\d+) failed health checks, p99 (\d+) us quiet and (\d+) us noisy")
COLUMNS = ["Aggressor", "Nodes", "Lost", "Refused", "Disconnects", "Logins", "Health", "p99 quiet", "p99 noisy"]


def slow_service(request):
    time.sleep(0.02 if request.path == "/login" else 0.25)
    return 200, {"result": "allow" if request.path == "/login" and request.json["password"] == PASSWORD else "deny"}


def broker_options(aggressor, node_count, service):
    options = {"loops": 2 if node_count == 1 else 1, "limits.queuedBytes": "256MiB"}
    if aggressor == "quota":
        options["tenants.noisy.InBoundBandWidth"] = "250KiB"
    if aggressor == "logins":
        options["authentication.order"] = "store"
    if aggressor == "callback":
        options |= {"authentication.order": "http", "authentication.http.url": service.url + "/login",
                    "tenancy.fromUsername": True}
    if aggressor == "webhook":
        options["webhooks.urls"] = service.url + "/events"
    return options


def add_users(nodes):
    for tenant in "victim", "noisy":
        response = nodes[0].api("PUT", f"/users/client?tenant={tenant}", {"password": PASSWORD})
        assert response.status == 201, response
    for node in nodes:
        harness.wait_until(lambda node=node: node.api("GET", "/users/client?tenant=noisy").status == 200)


def measure(aggressor, node_count, arguments):
    """Returns the numbers of the summary line, or None if the run failed before it."""
    with contextlib.closing(MockServer(slow_service)) as service, harness.Cluster() as cluster:
        service.requests = collections.deque(maxlen=1)
        nodes = cluster.start(node_count, broker_options(aggressor, node_count, service))
        command = [os.path.join(os.path.dirname(harness.BINARY), "apus-perf"), "fairness",
                   "--aggressor", SERVICE_AGGRESSORS.get(aggressor, aggressor),
                   "-h", ",".join(node.listeners["tcp"] for node in nodes), "--admin", nodes[0].listeners["http"],
                   "-V", "5", "-q", "1", "-k", "5", "--cross-nodes", *arguments]
        if aggressor == "logins":
            add_users(nodes)
        if aggressor in ("logins", "callback"):
            command += ["-P", PASSWORD]
        environment = harness.ENVIRONMENT | {"APUSCTL_API_KEY": nodes[0].key or ""}
        done = subprocess.run(command, capture_output=True, text=True, check=False, env=environment)
    found = SUMMARY.search(done.stdout)
    if not found:
        print(done.stdout[-2000:], done.stderr[-2000:], file=sys.stderr)
    return found and [int(number) for number in found.groups()]


def print_row(cells):
    print(f"{cells[0]:16}" + "".join(f"{cell:>12}" for cell in cells[1:]), flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, epilog="Other arguments are passed to apus-perf fairness.",
                                     allow_abbrev=False)
    parser.add_argument("--only", nargs="+", choices=AGGRESSORS, default=AGGRESSORS, metavar="AGGRESSOR")
    parser.add_argument("--nodes", nargs="+", type=int, default=[1, 3])
    parser.add_argument("--p99", type=float, default=50, help="the highest acceptable p99 in milliseconds")
    parser.add_argument("--pairs", default="2", help="pairs of a quiet and a noisy phase")
    options, others = parser.parse_known_args()
    is_fair = True
    print_row(COLUMNS)
    for aggressor in options.only:
        for node_count in options.nodes:
            numbers = measure(aggressor, node_count, ["--pairs", options.pairs, *others])
            if numbers:
                *faults, quiet, noisy = numbers
                print_row([aggressor, node_count, *faults, f"{quiet / 1000:.1f} ms", f"{noisy / 1000:.1f} ms"])
                is_fair = is_fair and not any(faults) and noisy <= options.p99 * 1000
            else:
                print_row([aggressor, node_count, "failed"])
                is_fair = False
    return 0 if is_fair else 1


if __name__ == "__main__":
    sys.exit(main())
