"""What happens to a cluster. Each fault mends what it broke, and returns the nodes that it was meant for."""

import signal
import time

from nodes import wait_until

OF_PROCESSES = ["kill", "stop", "end", "rolling", "replace", "clock"]
OF_NETWORK = ["cut", "deaf", "mute", "down", "split", "partition", "bridge", "loss", "rate", "delay"]
# If the node behind a bad link leads `system`, it may miss the heartbeats of any other.
OF_ANY_NODE = ["loss", "rate", "delay"]
PARTITION_SECONDS = 60
SKEW_SECONDS = 600


def skew(node):
    node.set_clock((int(node.name) % 3 - 1) * SKEW_SECONDS)


class Faults:
    def __init__(self, cluster, voters, load):
        self.cluster, self.rng, self.load = cluster, cluster.rng, load
        self.minority = max(1, (min(voters, len(cluster.nodes)) - 1) // 2)

    @property
    def spared(self):
        return self.load.node if self.load else None

    def victim(self):
        return self.rng.choice(self.cluster.besides(self.spared))

    def group(self, node, count):
        return [node] + self.rng.sample(self.cluster.besides(node, self.spared), count - 1)

    # Processes

    def kill(self, node):
        some = self.group(node, self.rng.randint(1, self.minority))
        for one in some:
            one.stop(signal.SIGKILL)
        time.sleep(self.rng.choice([0, 0.5, 3]))
        for one in some:
            one.launch()
        return some

    def stop(self, node):
        node.process.send_signal(signal.SIGSTOP)
        time.sleep(self.rng.choice([0.3, 1.2, 2.5, 5]))
        node.process.send_signal(signal.SIGCONT)
        return [node]

    def end(self, node):
        node.stop(signal.SIGTERM)
        node.launch()
        return [node]

    def rolling(self, node):
        """The next one ends as soon as the last says that it is ready: an orchestrator knows no more."""
        order = sorted([node] + self.cluster.besides(node), key=lambda one: one is self.spared)
        for one in order:
            if one is self.spared:
                self.load.move(node)
            self.end(one)
            one.wait_ready()
        return order

    def replace(self, node):
        """The new node takes the ports of the old one, so that clients find it."""
        other, dead = self.cluster.besides(node)[0], node.itself()["id"]
        node.stop(signal.SIGKILL)
        new = self.cluster.node(node.host)
        new.options["cluster.join"] = other.links
        new.ports = node.ports
        new.launch()
        new.wait_ready()
        wait_until(
            lambda: other.status("DELETE", f"/api/v1/cluster/nodes/{dead}") not in (0, 409, 503),
            "the dead node is removed")
        self.cluster.nodes[self.cluster.nodes.index(node)] = new
        # Until then another fault would be the second for some range.
        wait_until(lambda: self.has_votes(new), "all ranges have their voters again")
        return [node]

    def has_votes(self, new):
        view = new.nodes()
        votes, ranges = (sum(one[name] for one in view) for name in ("rangesVoted", "rangesLed"))
        return len(view) == len(self.cluster.nodes) and votes == ranges * (2 * self.minority + 1)

    def clock(self, node):
        """Not mended: the node's later lives begin with this time. Nobody may notice the step."""
        node.set_clock(self.rng.choice([-1, 1]) * self.rng.choice([2, SKEW_SECONDS + 60, 3600]))
        time.sleep(1)
        return []

    # The network between the nodes

    def hold(self, fault, some, seconds=(0.5, 2, 4, 8)):
        with fault:
            time.sleep(self.rng.choice(seconds))
        return some

    def between(self, senders, receivers, ways=2):
        pairs = [(one.host, other.host) for one in senders for other in receivers]
        return self.cluster.network.cut(pairs + [pair[::-1] for pair in pairs if ways == 2])

    def cut(self, node):
        return self.hold(self.between([node], self.cluster.besides(node)), [node])

    def deaf(self, node):
        return self.hold(self.between(self.cluster.besides(node), [node], ways=1), [node])

    def mute(self, node):
        return self.hold(self.between([node], self.cluster.besides(node), ways=1), [node])

    def down(self, node):
        return self.hold(node.host.down(), [node])

    def split(self, node, seconds=(2, 4, 6)):
        some = self.group(node, self.minority)
        return self.hold(self.between(some, self.cluster.besides(*some)), some, seconds)

    def partition(self, node):
        return self.split(node, [PARTITION_SECONDS])

    def bridge(self, node):
        sides = self.cluster.besides(self.spared or node)
        self.rng.shuffle(sides)
        return self.hold(self.between(sides[::2], sides[1::2]), sides, (4, 8))

    def loss(self, node):
        return self.hold(node.host.losing(self.rng.choice([2, 5, 20])), [node], (4, 6))

    def rate(self, node):
        return self.hold(node.host.limited(self.rng.choice([500, 2000, 10_000])), [node], (4, 6))

    def delay(self, node):
        fault = node.host.delayed(self.rng.choice([0.01, 0.05, 0.2]), self.rng.random())
        return self.hold(fault, [node], (4, 6))
