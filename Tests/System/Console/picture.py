"""Takes README's picture: the overview of three nodes while three groups of devices connect and publish.

    SCREENSHOTS=Docs/Start PYTHONPATH=Tests/System/EndToEnd /usr/bin/python3 -B Tests/System/Console/picture.py

Use a release build on an idle machine. `apus-perf` must be beside `apus`.
"""

import contextlib
import subprocess
import time

import harness
from browser import Browser

# The pairs of clients in each group, their messages per second, and their further options.
GROUPS = [(600, 600, ["-q", "1"]), (400, 400, []), (200, 200, ["--persistent"])]
SECONDS_PER_GROUP = 45


def main() -> None:
    with harness.Cluster() as cluster, contextlib.ExitStack() as cleanup:
        nodes = cluster.start(3)
        browser = cleanup.enter_context(contextlib.closing(Browser()))
        with nodes[0].connect("setup") as client:
            for number in range(120):
                client.publish(f"lines/{number}/status", "running", retain=True)
        hosts = ",".join(node.listeners["tcp"] for node in nodes)
        for number, (pairs, rate, options) in enumerate(GROUPS):
            load = cleanup.enter_context(subprocess.Popen([
                f"{harness.BINARY}-perf", "pair", "--quiet", "--loops", "1", "-h", hosts, "--prefix", f"site-{number}",
                "--publishers", str(pairs), "--subscribers", str(pairs), "--rate", str(rate), "--duration", "600",
                "--connrate", "100", *options]))
            cleanup.callback(load.kill)
            time.sleep(SECONDS_PER_GROUP)
        browser.driver.execute_cdp_cmd("Emulation.setScrollbarsHidden", {"hidden": True})
        browser.resize(1440, 824)
        browser.driver.get(nodes[0].url)
        browser.expect("All 3 nodes are reachable")
        browser.screenshot("console")


if __name__ == "__main__":
    main()
