#!/usr/bin/env -S python3 -B
"""Builds the example package of Docs/Build/EMBEDDING.md outside the checkout, and checks that it delivers a message.

The package depends on a tagged copy of the last commit by a file URL. It is built with this repository's
environment switches set, which must have no effect on it.
"""

import argparse
import os
import pathlib
import re
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "Tests/System/EndToEnd"))
from harness import PATIENCE_SECONDS, wait_until  # noqa: E402
from mqtt_client import Client  # noqa: E402

SWITCHES = {"APUS_CORE": "1", "APUS_STRICT": "1", "APUS_TESTS": "BaseTests"}
DEPENDENCY = '"file:///path/to/apus", branch: "main"'


def create_package(work):
    repository, package = work / "apus", work / "greeter"
    subprocess.run(["git", "clone", "--quiet", "--bare", ROOT, repository], check=True)
    # SwiftPM is stricter with a versioned dependency than with a branch.
    subprocess.run(["git", "-C", repository, "tag", "999.0.0", "HEAD"], check=True)
    manifest, program = re.findall(r"```swift\n(.*?)```", (ROOT / "Docs/Build/EMBEDDING.md").read_text(), re.DOTALL)[:2]
    assert DEPENDENCY in manifest
    (package / "Sources/greeter").mkdir(parents=True)
    (package / "Package.swift").write_text(manifest.replace(DEPENDENCY, f'"file://{repository}", from: "999.0.0"'))
    (package / "Sources/greeter/main.swift").write_text(program)
    return package


def swift(package, *arguments):
    environment = os.environ | SWITCHES | {"PWD": str(package)}
    subprocess.run(["swift", *arguments], cwd=package, env=environment, check=True)


def check(binary, work):
    log = work / "log"
    with open(log, "w") as output:
        process = subprocess.Popen([binary, "127.0.0.1:0"], cwd=work, stdin=subprocess.PIPE, stderr=output)
    try:
        address = wait_until(lambda: re.search(r"listener tcp: (\S+)\n", log.read_text()), "the node listens")[1]
        with Client(address, user="alice", password="guess") as stranger:
            assert stranger.code == 0x86, stranger.code
        with Client(address, user="alice", password="open-sesame") as client:
            assert client.subscribe("greetings") == 1
            process.stdin.write(b"hello\n")
            process.stdin.flush()
            assert client.receive().payload == b"hello"
            process.stdin.close()
            assert client.wait_closed() == 0x8B
        assert process.wait(PATIENCE_SECONDS) == 0
    finally:
        process.kill()
        print(log.read_text(), end="")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--binary", type=pathlib.Path, help="check this build of the example instead of building it")
    parser.add_argument("--resolve-only", action="store_true", help="only check that SwiftPM accepts the package")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="apus-embedding-") as directory:
        work = pathlib.Path(directory)
        if options.binary:
            check(options.binary.resolve(), work)
        elif options.resolve_only:
            swift(create_package(work), "package", "show-dependencies")
        else:
            package = create_package(work)
            swift(package, "build", "--product", "greeter")
            check(package / ".build/debug/greeter", work)
    print("passed")


if __name__ == "__main__":
    main()
