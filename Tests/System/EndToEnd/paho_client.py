"""Paho with MQTT 5, whose calls wait for their responses."""

import queue

import paho.mqtt.client as paho
from harness import PATIENCE_SECONDS
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties


def properties(kind, values):
    result = Properties(kind)
    for name, value in values.items():
        setattr(result, name, value)
    return result


class Paho:
    """Keywords are properties, with Paho's names. The client is disconnected after `test`."""

    def __init__(self, test, node, name="", user=None, **values):
        self.client = paho.Client(name, protocol=paho.MQTTv5)
        self.messages, self.responses = queue.Queue(), queue.Queue()
        self.client.on_message = lambda _client, _data, message: self.messages.put(message)
        self.client.on_connect = self.client.on_subscribe = lambda *arguments: self.responses.put(arguments[3:])
        if user:
            self.client.username_pw_set(user, "secret")
        host, port = node.listeners["tcp"].split(":")
        self.client.connect(host, int(port), properties=properties(PacketTypes.CONNECT, values))
        self.client.loop_start()
        test.addCleanup(self.client.disconnect)
        self.code, self.connack = self.responses.get(timeout=PATIENCE_SECONDS)

    def subscribe(self, topic_filter):
        self.client.subscribe(topic_filter, 1)
        return self.responses.get(timeout=PATIENCE_SECONDS)[0][0].value

    def publish(self, topic, payload, retain=False, **values):
        sent = self.client.publish(topic, payload, 1, retain, properties(PacketTypes.PUBLISH, values))
        sent.wait_for_publish(PATIENCE_SECONDS)

    def receive(self):
        return self.messages.get(timeout=PATIENCE_SECONDS)
