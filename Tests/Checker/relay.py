"""Delays, reorders and repeats IP packets, for kernels without netem.

What is routed into a TUN device is written back to it later, so TCP and UDP are treated alike.
"""

import contextlib
import fcntl
import heapq
import os
import random
import select
import struct
import threading
import time

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
# Beyond it packets are lost, as in a router.
PACKETS_MAX = 10_000
REPEATED_SHARE = 0.02


class Relay:
    def __init__(self, name):
        self.device = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(self.device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
        self.count = 0

    @contextlib.contextmanager
    def running(self, seconds, seed):
        """Each packet waits between half of `seconds` and all of it."""
        self.count, over = 0, threading.Event()
        thread = threading.Thread(target=self.serve, args=(seconds, random.Random(seed), over))
        thread.start()
        try:
            yield
        finally:
            over.set()
            thread.join()
        if not self.count:
            raise RuntimeError("no packet went through the relay")

    def serve(self, seconds, rng, over):
        held = []
        while held or not over.is_set():
            wait = max(0, held[0][0] - time.monotonic()) if held else 0.05
            if select.select([self.device], [], [], wait)[0]:
                packet = os.read(self.device, 1 << 16)
                for _ in range(2 if rng.random() < REPEATED_SHARE else 1):
                    if len(held) < PACKETS_MAX:
                        heapq.heappush(held, (time.monotonic() + seconds * rng.uniform(0.5, 1), packet))
            while held and held[0][0] <= time.monotonic():
                os.write(self.device, heapq.heappop(held)[1])
                self.count += 1
