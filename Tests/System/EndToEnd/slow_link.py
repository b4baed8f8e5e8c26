"""A TCP relay that carries a fixed number of bytes a second in each direction."""

import contextlib
import socket
import threading
import time


def small_socket():
    """With small buffers, the sender's kernel sees about the progress of a real link."""
    made = socket.socket()
    made.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8192)
    made.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    return made


class SlowLink:
    def __init__(self, port, rate):
        self.target, self.rate, self.connections = port, rate, 0
        self.sockets = [small_socket()]
        self.sockets[0].bind(("127.0.0.1", 0))
        self.sockets[0].listen()
        self.address = f"127.0.0.1:{self.sockets[0].getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                pair = [self.sockets[0].accept()[0], small_socket()]
                self.sockets += pair
                self.connections += 1
                pair[1].connect(("127.0.0.1", self.target))
                for ends in (pair, pair[::-1]):
                    threading.Thread(target=self.pump, args=ends, daemon=True).start()

    def pump(self, source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(self.rate // 20):
                time.sleep(len(data) / self.rate)
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def close(self):
        for one in self.sockets:
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)
            one.close()
