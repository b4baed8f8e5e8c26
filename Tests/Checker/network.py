"""A machine for each node, as far as it can tell: network namespaces around a router that makes faults.

    this process: clients and router                node N
    clients-N  10.77.N.254  ----------------------  10.77.N.1  clients     never disturbed
    peers-N    10.78.N.254  ----------------------  10.78.N.1  peers       links and gossip

The process itself moves into private network and mount namespaces, so runs do not meet each other, and
nothing is left on the machine when they end. Needs root, iproute2 and nftables. Each fault lasts for a
`with` block.
"""

import contextlib
import ctypes
import os
import pathlib
import subprocess

from relay import Relay

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000


class Unavailable(Exception):
    """This machine or this user cannot make such a network."""


def run(command):
    done = subprocess.run(command.split(), capture_output=True, text=True)
    if done.returncode:
        raise OSError(f"{command}: {done.stderr.strip()}")


@contextlib.contextmanager
def changed(commands, undoing):
    for command in commands:
        run(command)
    try:
        yield
    finally:
        for command in undoing:
            run(command)


class Network:
    """One for a process, made before its first thread."""

    def __init__(self):
        self.hosts = []
        try:
            self.isolate()
            run("nft add table ip faults")
            run("nft add chain ip faults peers { type filter hook forward priority 0 ; }")
            self.relay = Relay("relay")
            run("ip link set relay txqueuelen 4096 up")
            run("ip route add default dev relay table 100")
            run("ip rule add priority 1 iif relay lookup main")
            # What the kernel lacks shows now, not in the middle of a run.
            trial = Host(self, 0)
            with trial.losing(1), trial.limited(1000):
                pass
        except OSError as error:
            raise Unavailable(f"no network namespaces with faults here: {error}") from error

    @staticmethod
    def isolate():
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS | CLONE_NEWNET):
            raise OSError(f"unshare: {os.strerror(ctypes.get_errno())}")
        run("mount --make-rprivate /")
        os.makedirs("/run/netns", exist_ok=True)
        run("mount -t tmpfs netns /run/netns")
        run("ip link set lo up")
        # Packets come back from the relay with a source that lies elsewhere.
        settings = {"ip_forward": "1", "conf/all/rp_filter": "0", "conf/default/rp_filter": "0"}
        for name, value in settings.items():
            pathlib.Path("/proc/sys/net/ipv4", name).write_text(value)

    def host(self):
        """Another machine."""
        self.hosts.append(Host(self, len(self.hosts) + 1))
        return self.hosts[-1]

    def dropping(self, matches):
        return changed(
            [f"nft add rule ip faults peers {match} drop" for match in matches],
            ["nft flush chain ip faults peers"])

    def cut(self, pairs):
        """What the first of each pair sends to the second is lost, and nobody is told."""
        return self.dropping(f"iifname {one.device} oifname {other.device}" for one, other in pairs)


class Host:
    def __init__(self, network, number):
        self.network, self.name, self.device = network, f"host-{number}", f"peers-{number}"
        self.address, self.peer_address = f"10.77.{number}.1", f"10.78.{number}.1"
        self.command = ["nsenter", f"--net=/run/netns/{self.name}"]
        run(f"ip netns add {self.name}")
        for device, prefix in (("clients", f"10.77.{number}"), ("peers", f"10.78.{number}")):
            run(f"ip link add {device}-{number} up type veth peer name {device} netns {self.name}")
            run(f"ip address add {prefix}.254/24 dev {device}-{number}")
            run(f"ip -n {self.name} address add {prefix}.1/24 dev {device}")
            run(f"ip -n {self.name} link set {device} up")
        run(f"ip -n {self.name} link set lo up")
        run(f"ip -n {self.name} route add default via 10.78.{number}.254")

    def losing(self, percent):
        return self.network.dropping(
            f"{way} {self.device} numgen random mod 100 < {percent}" for way in ("iifname", "oifname"))

    def limited(self, kilobits):
        ends = [("tc", self.device), (f"tc -n {self.name}", "peers")]
        bucket = f"tbf rate {kilobits}kbit burst 16k latency 200ms"
        return changed(
            [f"{tc} qdisc add dev {device} root {bucket}" for tc, device in ends],
            [f"{tc} qdisc delete dev {device} root" for tc, device in ends])

    def down(self):
        """It loses the carrier, and the others are told that there is no route to it."""
        return changed([f"ip link set {self.device} down"], [f"ip link set {self.device} up"])

    @contextlib.contextmanager
    def delayed(self, seconds, seed):
        rules = [f"priority 2 {way} {self.peer_address} lookup 100" for way in ("from", "to")]
        with self.network.relay.running(seconds, seed), changed(
                [f"ip rule add {rule}" for rule in rules], [f"ip rule delete {rule}" for rule in rules]):
            yield
