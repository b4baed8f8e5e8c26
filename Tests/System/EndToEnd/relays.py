"""Relays on loopback that make a destination misbehave, or make the Kafka mock behave as Kafka does."""

import contextlib
import ctypes
import queue
import socket
import struct
import threading
import time

from mqtt_client import prefixed
from slow_link import small_socket

SO_ATTACH_FILTER = 26
# A BPF program of one instruction, which keeps no byte of a packet.
DROP_ALL = ctypes.create_string_buffer(struct.pack("HBBI", 6, 0, 0, 0))
OUT_OF_ORDER_SEQUENCE = 45


def spawn(work, *arguments):
    def run():
        with contextlib.suppress(OSError):
            work(*arguments)
    threading.Thread(target=run, daemon=True).start()


def chunks(source):
    while data := source.recv(4096):
        yield data


def mqtt_packets(source):
    with source.makefile("rb") as stream:
        while len(head := stream.read(2)) == 2:
            while head[-1] >= 128:
                head += stream.read(1) or b"\0"
            yield head + stream.read(sum(byte % 128 << 7 * place for place, byte in enumerate(head[1:])))


def kafka_frames(source, rate=None):
    with source.makefile("rb") as stream:
        while len(frame := stream.read(4)) == 4:
            end = 4 + int.from_bytes(frame, "big")
            while len(frame) < end:
                if not (data := stream.read(min(end - len(frame), rate // 20 if rate else end))):
                    return
                frame += data
                time.sleep(len(data) / rate if rate else 0)
            yield frame


class Connection:
    """`near` is the socket towards Apus, and `far` that towards the destination."""

    def __init__(self, near, far):
        self.near, self.far, self.is_dead = near, far, False

    def die(self):
        """As after a power cut, the destination gets no close, and no response to its keepalives."""
        self.is_dead = True
        self.far.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(DROP_ALL)))

    def end(self):
        for one in [] if self.is_dead else [self.near, self.far]:
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)


class Relay:
    """`upload` and `download` get each piece of `split` with its `Connection`, and return what to pass on."""

    def __init__(self, port, split=chunks, listener=None):
        self.target, self.split, self.connections, self.is_refusing = port, split, [], False
        self.upload = self.download = lambda data, _: data
        self.listener = listener or socket.socket()
        self.listener.bind(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.address = f"127.0.0.1:{self.port}"

    def start(self):
        self.listener.listen()
        spawn(self.accept)

    def accept(self):
        while True:
            link = Connection(self.listener.accept()[0], socket.socket())
            self.connections.append(link)
            for one in (link.near, link.far):
                one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if self.is_refusing or link.far.connect_ex(("127.0.0.1", self.target)):
                link.end()
            else:
                self.serve(link)

    def serve(self, link):
        spawn(self.pump, link, link.near, link.far, lambda data: self.upload(data, link))
        spawn(self.pump, link, link.far, link.near, lambda data: self.download(data, link))

    def pump(self, link, source, target, change):
        with contextlib.suppress(OSError):
            for data in self.split(source):
                if not link.is_dead and (data := change(data)) and not link.is_dead:
                    target.sendall(data)
        link.end()

    def close(self):
        for one in [self.listener, *(end for link in self.connections for end in (link.near, link.far))]:
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)
            one.close()


class KafkaLink:
    """Stands before each broker of the mock cluster, which checks no sequence numbers, and checks them as Kafka does.

    A producer that has not written to a partition may begin with any number. After that, a gap gets error 45, and a
    repeated request gets its first response. `refuse` maps a partition and the records of a request to an error code,
    or to 0. `round_trip` is in seconds, and `rate` in bytes a second towards Kafka. `answered` has the kinds of the
    requests so far.
    """

    def __init__(self, kafka, round_trip=0, rate=None):
        self.kafka, self.round_trip, self.rate, self.refuse = kafka, round_trip, rate, lambda *_: 0
        self.written, self.answered, self.lock = {}, set(), threading.Lock()
        self.relays = [Relay(int(address.split(":")[1]), listener=small_socket() if rate else None)
                       for address in kafka.address.split(",")]
        self.servers = [relay.address for relay in self.relays]

    def start(self):
        self.kafka.limit_version(self.kafka.PRODUCE, 7)
        for relay in self.relays:
            relay.serve = lambda link, relay=relay: spawn(self.read, relay, link)
            relay.start()

    def close(self):
        for relay in self.relays:
            relay.close()

    def read(self, relay, link):
        requests = queue.SimpleQueue()
        spawn(self.work, relay, link, requests)
        with contextlib.suppress(OSError):
            for frame in kafka_frames(link.near, self.rate):
                requests.put((frame, time.monotonic() + self.round_trip))
        requests.put(None)

    def work(self, relay, link, requests):
        """Like Kafka, it handles one request of a connection at a time."""
        responses = kafka_frames(link.far)

        def ask(frame):
            link.far.sendall(frame)
            if not (response := next(responses, None)):
                raise ConnectionAbortedError
            return response

        with contextlib.suppress(OSError):
            for frame, due in iter(requests.get, None):
                if link.is_dead or not relay.upload(frame, link) or link.is_dead:
                    continue
                response = self.produce(frame, ask) if frame[4:6] == b"\0\0" else self.readdress(ask(frame))
                self.answered.add(int.from_bytes(frame[4:6], "big"))
                time.sleep(max(due - time.monotonic(), 0))
                if relay.download(response, link) and not link.is_dead:
                    link.near.sendall(response)
        link.end()

    def readdress(self, response):
        for one in self.relays:
            response = response.replace(*(b"127.0.0.1" + struct.pack("!I", port) for port in (one.target, one.port)))
        return response

    def produce(self, frame, ask):
        """librdkafka writes to one partition with each request."""
        start = 26 + int.from_bytes(frame[12:14], "big")
        end = start + 2 + int.from_bytes(frame[start:start + 2], "big")
        topic, (partition,), records = frame[start + 2:end], struct.unpack_from("!i", frame, end + 4), frame[end + 12:]
        first, count = struct.unpack_from("!ii", records, 53)
        with self.lock:
            following, earlier = self.written.get((topic, partition, records[43:53]), (first, {}))
            code = self.refuse(partition, records)
            if not code and first in earlier:
                return earlier[first][:4] + frame[8:12] + earlier[first][8:]
            if code := code or OUT_OF_ORDER_SEQUENCE * (first != following):
                body = frame[8:12] + struct.pack("!i", 1) + prefixed(topic)
                body += struct.pack("!iihqqqi", 1, partition, code, -1, -1, -1, 0)
                return struct.pack("!I", len(body)) + body
            response = ask(frame)
            if first >= 0 and response[22 + len(topic):24 + len(topic)] == b"\0\0":
                kept = dict([*earlier.items(), (first, response)][-5:])
                self.written[topic, partition, records[43:53]] = (first + count, kept)
            return response
