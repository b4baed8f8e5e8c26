"""Tells the Swift suites that only compute from those that use sockets, threads, processes or the real clock.

One step runs the tests that match the pattern, and another skips exactly those. Every test therefore runs once.
"""

import re
from pathlib import Path

# The test targets that mostly compute. All suites of the other targets count as timed.
COMPUTING_TARGETS = [
    "BrokerTests", "CheckerTests", "CommandLinesTests", "DistTests", "HTTPTests", "InboxTests", "KVTests", "MQTTTests",
    "MigrationTests", "PolicyTests", "RaftTests", "RetainTests", "SinksTests", "Tidy", "WebSocketTests", "WireTests",
]
# In those targets, a suite is timed if its file uses one of these names, or is in a folder `Sockets`.
TIMED_NAMES = re.compile(
    r"\b(Patience|ServingNode|WireClient|BlockingSocket|LoopbackClient|ChildProcess|Thread|ContinuousClock|timeLimit"
    r"|EventLoops|NodeAssembly|Glibc)\b")
SUITE = re.compile(r"\b(?:struct|class|enum|extension) (\w+Tests)\b")


def timed_suites(target: Path) -> list[str]:
    suites: set[str] = set()
    for file in target.rglob("*.swift"):
        text = file.read_text()
        if file.parent.name == "Sockets" or TIMED_NAMES.search(text):
            suites.update(SUITE.findall(text))
    return sorted(suites)


def deterministic_pattern(root: Path) -> str:
    """A regular expression for test IDs, which have the form `Target.Suite/test()`."""
    alternatives = []
    for target in COMPUTING_TARGETS:
        timed = timed_suites(root / "Tests" / target)
        alternatives.append(f"{target}[.]" + (f"(?!{'|'.join(timed)})" if timed else ""))
    return f"^({'|'.join(alternatives)})"
