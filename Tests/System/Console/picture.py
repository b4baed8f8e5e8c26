"""Takes README's picture: the topic tree while the machines of a bottling plant publish.

    SCREENSHOTS=Docs PYTHONPATH=Tests/System/EndToEnd /usr/bin/python3 -B Tests/System/Console/picture.py
    pngquant --nofs --strip --speed 1 --force --ext .png Docs/topic-tree.png
"""

import contextlib
import json
import math
import random
import time

import harness
from browser import Browser

CHOSEN = "plant/line-1/filler/telemetry"
# The chart spans a minute.
ROUNDS = 120
ROUND_SECONDS = 0.5
RETAINED = {
    "plant/line-1/filler/status": "running",
    "plant/line-1/labeller/status": "running",
    "plant/line-1/order": {"id": "A-20417", "product": "still water 0.5 l", "bottles": 48000},
    "plant/line-2/filler/status": "cleaning",
    "plant/utilities/compressor/status": "running",
}


def readings(turn: int, noise: random.Random) -> dict[str, object]:
    """The messages of one round by topic. The meters report less often than the machines."""
    def near(value: float, spread: float, digits: int = 1) -> float:
        return round(value + spread * (math.sin(turn / 11) + noise.uniform(-0.15, 0.15)), digits)

    machines: dict[str, object] = {
        CHOSEN: {"pressureBar": near(2.4, 0.3, 2), "bottlesPerMinute": round(near(412, 6)), "celsius": near(8.2, 0.3)},
        "plant/line-1/labeller/telemetry": {"labelsLeft": 18250 - 3 * turn, "rejects": 4},
    }
    meters: dict[str, object] = {
        "plant/line-2/filler/telemetry": {"pressureBar": near(1.1, 0.1, 2), "bottlesPerMinute": 0},
        "plant/utilities/compressor/bar": near(7.4, 0.2),
    }
    return machines | (meters if turn % 4 == 0 else {})


def main() -> None:
    with harness.Cluster() as cluster, contextlib.ExitStack() as cleanup:
        node = cluster.start()[0]
        browser = cleanup.enter_context(contextlib.closing(Browser()))
        gateway = cleanup.enter_context(node.connect("gateway-hall-a"))
        for topic, value in RETAINED.items():
            gateway.publish(topic, value if isinstance(value, str) else json.dumps(value), retain=True)
        browser.driver.execute_cdp_cmd("Emulation.setScrollbarsHidden", {"hidden": True})
        browser.resize(1360, 866)
        browser.driver.get(node.url + "/#/topics")
        browser.expect("running", "header .badge")
        noise = random.Random(1)
        for turn in range(ROUNDS):
            for topic, reading in readings(turn, noise).items():
                gateway.publish(topic, json.dumps(reading))
            if turn == 0:
                browser.click(CHOSEN)
            time.sleep(ROUND_SECONDS)
        browser.run("document.activeElement.blur()")
        browser.screenshot("topic-tree")


if __name__ == "__main__":
    main()
