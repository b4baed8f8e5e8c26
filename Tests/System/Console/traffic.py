"""Light, varying traffic on a cluster, so that the console has something to show."""

import json
import math
import threading
import time

SITES = ["berlin", "lyon", "porto"]
SENSORS = 60
ROUND_SECONDS = 0.25


class Traffic:
    """Sensors publish readings on all nodes. A dashboard and a shared group receive them.

    The readings are too large for the client `display`, so there are always drops.
    """

    def __init__(self, nodes):
        self._sensors = [nodes[n % len(nodes)].connect(f"sensor-{n:03}") for n in range(SENSORS)]
        self._readers = [nodes[n].connect(name, clean=False) for n, name in enumerate(["dashboard", "etl-1", "etl-2"])]
        filters = ["plant/+/+/temperature", "$share/etl/plant/#", "$share/etl/plant/#"]
        for reader, topic_filter in zip(self._readers, filters, strict=True):
            assert reader.subscribe(topic_filter) == 1
        self._readers.append(nodes[0].connect("display", maximum_packet_size=48))
        assert self._readers[-1].subscribe("plant/porto/+/temperature", qos=0) == 0
        for number, sensor in enumerate(self._sensors):
            sensor.publish(self._topic(number, "status"), json.dumps({"state": "running"}), retain=True)
        self._stopped, self._failure = threading.Event(), None
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def close(self):
        self._stopped.set()
        self._thread.join()
        for client in self._sensors + self._readers:
            client.close()
        if self._failure:
            raise self._failure

    @staticmethod
    def _topic(number, leaf):
        return f"plant/{SITES[number % len(SITES)]}/line-{number // len(SITES) + 1:02}/{leaf}"

    def _run(self):
        turn = 0
        try:
            while not self._stopped.wait(ROUND_SECONDS):
                for index in range(round(6 + 3 * math.sin(time.monotonic() / 6))):
                    turn += 1
                    reading = json.dumps({"celsius": 18 + turn % 70 / 10})
                    self._sensors[turn % SENSORS].publish(
                        self._topic(turn % SENSORS, "temperature"), reading, qos=int(index == 0))
                for reader in self._readers:
                    reader.pending()
        except OSError as error:
            self._failure = error
