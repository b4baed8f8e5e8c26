"""Breaks the cluster once for each check of the rehearsal: `make rehearsal ARGS="--short --sabotage"`."""

import os
import signal
import subprocess
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from rehearsal import Site

# It returns half of the memory, because a node above its limit does not become ready.
LEAK = """#include <stdlib.h>
#include <string.h>
static void *kept;
__attribute__((constructor)) static void leak(void) { kept = realloc(memset(malloc(BYTES), 1, BYTES), BYTES / 2); }
"""
# apus-perf names these checks only if they fail.
IMPLIED_FAILURES = ["keyed.violations == 0", "archive.lost == 0", "dashboards.lost == 0"]


class Sabotage:
    """Each public method runs after the event of the same name, or before the checks that it names."""

    def __init__(self, site: "Site", outage_seconds: float) -> None:
        self.site = site
        self.outage_seconds = outage_seconds

    def _api(self, method: str, path: str, body: object = None) -> None:
        response = self.site.nodes[0].api(method, path, body)
        assert response.status < 300, response

    def _ctl(self, *arguments: str, stdin: str = "") -> None:
        done = self.site.nodes[0].ctl(*arguments, stdin=stdin)
        assert done.returncode == 0, done.stderr

    def _pause_stores(self, seconds: float) -> None:
        for node in self.site.stores:
            node.process.send_signal(signal.SIGSTOP)
        time.sleep(seconds)
        for node in self.site.stores:
            node.process.send_signal(signal.SIGCONT)

    def begin_noise(self) -> None:
        self._pause_stores(1)
        self._api("PUT", "/groups/keyed?tenant=fleet", {"filter": "data/#", "strategy": "balanced"})
        self._ctl("rules", "import", "-", "--tenant", "fleet", stdin="default allow\ndeny subscribe data/device-1\n")
        self._ctl("subscriptions", "delete", "device-2", "firmware/image", "--tenant", "fleet")

    def begin_faults(self) -> None:
        self._ctl("rules", "import", "-", "--tenant", "fleet", stdin="default allow\n")
        self._ctl("tenants", "set", "books", "SessionInboxSize=1000")
        self._ctl("delayed", "cancel", "--all", "--tenant", "books")
        self.site.books.publish("narrow", 1)
        self.site.poisoned.publish([("jobs/8", b"poison")])

    def recovery(self) -> None:
        self._api("DELETE", "/sinks/archive?purge=true")
        self._api("PUT", "/streams/history?tenant=fleet", {"topics": ["other"], "partitions": 4})
        self._pause_stores(self.outage_seconds)
        for node in self.site.nodes:
            node.wait_ready()
        self._ctl("publish", "status/casualty-1", "online", "--retain", "--tenant", "fleet")

    def before_books(self) -> None:
        self._ctl("publish", "echo/1", "unknown", "--tenant", "quiet")
        self._ctl("publish", "commands/device-1", "unknown", "--tenant", "fleet")

    def before_resources(self) -> None:
        """A message stays queued, and a node leaks memory and disk space."""
        self.site.books.publish("full", 1)
        node = self.site.fronts[0]
        size = int(1.2 * self.site.size.memory_mib) << 20
        library = self.site.cluster.directory / "leak.so"
        subprocess.run(["cc", "-shared", "-fPIC", f"-DBYTES={size}", "-xc", "-", "-o", library],
                       input=LEAK, text=True, check=True)
        node.environment["LD_PRELOAD"] = str(library)
        self.site.restart(node, signal.SIGTERM)
        with open(node.data / "leak", "wb") as file:
            os.posix_fallocate(file.fileno(), 0, size)
