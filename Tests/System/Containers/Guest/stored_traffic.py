"""One boot of the test of power cuts: prints what a session has kept, and then publishes until the power fails.

    stored_traffic.py BOOT CUTS

The session `recent` is read after each cut, and the session `all` only after the last.
The node runs without an engine, whose own files need not survive a cut.
"""

import itertools
import random
import subprocess
import sys
from pathlib import Path

from guest import PATIENCE_SECONDS, TEST_FOLDER, shell, wait_until
from mqtt_client import Client, Message

# Nothing syncs this copy of the acknowledgements, so it shows whether a cut loses the page cache.
UNSYNCED = TEST_FOLDER / "unsynced"


def start_node():
    shell("""for folder in dev proc run sys; do mount --bind /$folder /test/base/$folder; done
             mount --bind .build/stage/bin /test/base/usr/local/bin; mount --bind /srv /test/base/srv""")
    with open("/var/log/apus.log", "w") as log:
        node = subprocess.Popen("chroot /test/base apus serve --data /srv/data --ready-file /run/ready".split(),
                                stdout=log, stderr=log)
    wait_until(lambda: Path("/run/ready").exists() or node.poll() is not None, "the node is ready")
    assert node.poll() is None, f"the node exited with {node.returncode}"


def connect(session=""):
    return Client("127.0.0.1:1883", session, clean=not session, timeout=PATIENCE_SECONDS)


def payload(name):
    generator = random.Random(name)
    return generator.randbytes(generator.choice([10, 200, 5000, 40_000]))


def print_queue(session, boot):
    with connect() as publisher, connect(session) as client:
        assert client.session_present, f"the session '{session}' is lost"
        end = f"end-{session}-{boot}"
        assert publisher.publish(end, payload(end)) == 0
        while (message := client.receive()).topic != end:
            assert message.payload == payload(message.topic), f"the payload of {message.topic} has changed"
            print(session, message.topic)


def publish_forever(boot):
    client, numbers = connect(), itertools.count()
    with UNSYNCED.open("w", buffering=1) as unsynced:
        while True:
            names = [f"{boot}-{next(numbers)}" for _ in range(random.randint(1, 8))]
            codes = client.publish_all([Message(name, payload(name), 1 + boot % 2, False, {}) for name in names])
            assert not any(codes), codes
            print(*names, file=unsynced)
            print("acknowledged", *names)


def main(boot, cuts):
    start_node()
    if boot == 0:
        UNSYNCED.touch()
        shell(f"sync {UNSYNCED}")
        for session in ("recent", "all"):
            with connect(session) as client:
                assert client.subscribe("+", qos=2) == 2
    else:
        print("unsynced", *UNSYNCED.read_text().split())
        print_queue("recent", boot)
    if boot < cuts:
        publish_forever(boot)
    print_queue("all", boot)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
