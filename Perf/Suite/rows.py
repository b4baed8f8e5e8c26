"""The workloads that are measured, and their targets."""

import dataclasses
import pathlib
import re
import shlex

SCENARIOS = pathlib.Path(__file__).resolve().parents[1] / "Scenarios"
APUS = "Apus"
TWO_LOOPS = "Apus, 2 loops"
BASELINE = "earlier Apus"
MOSQUITTO = "mosquitto"
FLASHMQ = "FlashMQ"
RABBITMQ = "RabbitMQ"
NATS = "NATS"
FORWARDER = "forwarder"
PEERS = (MOSQUITTO, FLASHMQ)
# With one source address, the kernel searches long for a free port once half of them are in use.
SOURCES = "--ifaddr 127.0.0.2,127.0.0.3,127.0.0.4,127.0.0.5"
STORED = "pair -q 1 -s 256 --publishers 20 -F 50 --persistent --cross-nodes"
REAL = "shared -q 1 -s 256 --subscribers 6 --persistent --devices"
# The rounds of each row that README.md repeats.
HEADLINE_ROUNDS = 5
# After a fleet has connected, Apus takes some seconds to learn which of its subscribers are quick.
FLEET_WARM_UP_SECONDS = 5
FLEET_SECONDS = 3
TLS_GROUP = "X25519"
# --quick divides the large numbers of clients and messages by this.
QUICK_DIVISOR = 20


@dataclasses.dataclass(frozen=True)
class Target:
    """Apus's `metric` must be at most `limit`: by itself, or as a ratio to the best of `peers`."""

    metric: str
    limit: float
    peers: tuple[str, ...] = ()


@dataclasses.dataclass(frozen=True)
class Row:
    """One `apus-perf compare` run. `options` are added to the --broker of each Apus and NATS."""

    name: str
    table: str
    title: str
    scenario: str
    others: tuple[str, ...] = ()
    targets: tuple[Target, ...] = ()
    options: str = ""
    rounds: int = 3
    # Every device of a fleet has sent its first message by then.
    warmup: float = 1.2
    seconds: float = 2
    uses_tls: bool = False
    uses_certificate: bool = False
    # Whether the publishers send as fast as they can. Only then may mosquitto be better off without TCP_NODELAY.
    is_saturated: bool = False
    # Whether the broker has half a core for all its threads, and the generator another core.
    is_pinned: bool = False
    # For a scenario file.
    devices: int = 0
    rate: int = 0

    @property
    def has_default_loops(self) -> bool:
        """Whether Apus has its default loops, and FlashMQ as many threads. Other rows have one of each."""
        return self.table in ("real", "fleet", "stored", "memory", DEVICE, LASTING)

    @property
    def variables(self) -> dict[str, str]:
        """The environment of a scenario file."""
        return {"DEVICES": str(self.devices), "RATE": str(self.rate), "WARM_UP": f"{round(self.warmup * 1000)}ms",
                "HOLD": f"{round(self.seconds * 1000)}ms", "TRANSPORT": "tls"}

    @property
    def timing(self) -> str:
        """The rounds, the measured time and the warm-up, as the tables show them."""
        return f"{self.rounds} × {self.seconds:g} s" + f", after {self.warmup:g} s" * bool(self.warmup)

    def quick(self) -> "Row":
        """A small version, which only shows that the row can be measured."""
        scenario = re.sub(r"(-c|--publishers) (\d{4,})", lambda found: f"{found[1]} {int(found[2]) // QUICK_DIVISOR}",
                          self.scenario)
        # The long run is computed from whole seconds, and a device pings once a second.
        seconds = 2.2 if self.devices or self.name == LASTING else min(self.seconds, 0.3)
        return dataclasses.replace(
            self, scenario=re.sub(r"--offline \d+", "--offline 1", scenario), rounds=1, warmup=min(self.warmup, 0.1),
            seconds=seconds, devices=self.devices // QUICK_DIVISOR, rate=self.rate // QUICK_DIVISOR)


NO_COSTLIER = Target("cpu", 1.1, (BASELINE,))
ALL = (BASELINE, *PEERS)
CAPACITY = "capacity"
SATURATED_CORE = "saturated-core"
LASTING = "lasting"
COMMANDS = "commands"
DEVICE = "device"


def run(scenario: str) -> str:
    return shlex.join(["run", str(SCENARIOS / f"{scenario}.yaml")])


def saturated(name: str, title: str, scenario: str, others: tuple[str, ...], target: Target) -> Row:
    return Row(name, "saturated", title, scenario, others, (target,), rounds=2, warmup=0.3, seconds=1,
               is_saturated=True)


def burst(preset: str, title: str) -> Row:
    return saturated(preset, title, f"preset {preset}", (*ALL, FORWARDER), NO_COSTLIER)


def bifromq(preset: str, nodes: int) -> Row:
    """A scenario of BifroMQ's test report, scaled from 32 cores to one loop for each node."""
    name = f"{preset}_{nodes}n" + f"{nodes}v" * preset.startswith("false")
    return Row(name, "bifromq", f"`{name}`", f"preset {preset} --scale 0.03125 --cross-nodes",
               options=f",nodes={nodes}" * (nodes > 1), rounds=1)


def real(name: str, title: str, scenario: str = f"{REAL} --publishers 3000 --rate 3000") -> Row:
    return Row(name, "real", title, scenario, ALL, (NO_COSTLIER,), rounds=HEADLINE_ROUNDS,
               warmup=FLEET_WARM_UP_SECONDS, seconds=FLEET_SECONDS, uses_tls=True)


def memory(name: str, title: str, scenario: str, others: tuple[str, ...], *targets: Target) -> Row:
    """The measured time lets each broker return the memory that it needed only for the connects."""
    return Row(name, "memory", title, scenario, others, targets, rounds=1, warmup=0, seconds=5)


def device(name: str, title: str, scenario: str, devices: int, transport: str, rate: int = 0) -> Row:
    """A part of the life of a device. `transport` is tcp, tls or certificate."""
    return Row(f"{name}-{transport}", DEVICE, title, scenario, ALL, warmup=1, uses_tls=transport != "tcp",
               uses_certificate=transport == "certificate", devices=devices, rate=rate)


replace = dataclasses.replace
RESUME = " --tls-resume"
# The capacity is searched from the result of the row before it.
ROWS = [
    replace(real(SATURATED_CORE, "Half a core, saturated: each device awaits its PUBACK",
                 f"{REAL} --publishers 6000 -F 1"), table=CAPACITY, is_pinned=True, is_saturated=True),
    Row(CAPACITY, CAPACITY, "Half a core, p99 below 50 ms", run(CAPACITY), ALL, rounds=1, warmup=2, seconds=20,
        uses_tls=True, is_pinned=True, devices=6000),
    real("real-1n-3000", "One node, 3,000/s"),
    real("slow-backend", "One node, 3,000/s, a backend that takes 20 ms",
         f"{REAL} --publishers 3000 --rate 3000 --round-trip 20ms"),
    replace(real(COMMANDS, "One node, 3,000 commands/s from six backends to random devices", run(COMMANDS)),
            devices=3000, rate=3000),
    replace(real("real-1n-3000-2ms", "One node, 3,000/s, `gatherEvents: 2ms`"), others=(),
            targets=(Target("p99", 10_000),), options=",gatherEvents=2ms", rounds=1),
    replace(real("real-3n-3000", "Three nodes, 3,000/s"), others=(BASELINE,), options=",nodes=3", rounds=2),
    device("returns", "without TLS", run("returns"), 1000, "tcp"),
    device("returns", "with TLS", run("returns") + RESUME, 1000, "tls"),
    device("returns", "with a client certificate", run("returns") + RESUME, 500, "certificate"),
    device("sensors", "without TLS", run("sensors"), 500, "tcp", rate=500),
    device("sensors", "with TLS", run("sensors") + RESUME, 500, "tls", rate=500),
    device("keep-alives", "with TLS", run("keep-alives"), 2000, "tls"),
    Row("A", "fleet", "A. 8,000 devices, 8,000/s", "preset fleet-8k", (*PEERS, FORWARDER),
        (Target("cpu", 0.85, PEERS), Target("p50", 1.2, PEERS))),
    Row("B", "fleet", "B. 1,000 devices, 1,000/s, persistent", "preset fleet-1k-persistent",
        (*PEERS, NATS, RABBITMQ), (Target("cpu", 2, (MOSQUITTO,)),), rounds=2),
    Row("C", "fleet", "C. 8,000 devices, 8,000/s, persistent", "preset fleet-8k-persistent", ALL,
        (Target("cpu", 1, (MOSQUITTO,)), Target("p99", 3000))),
    Row("D", "fleet", "D. As B, on three nodes", "preset fleet-1k-persistent", (BASELINE,), options=",nodes=3"),
    saturated("E", "E. 50,000 topics, 64 B", "preset many-topics", (TWO_LOOPS, *PEERS, FORWARDER),
              Target("cpu", 0.4, (FLASHMQ,))),
    saturated("retained", "One retained topic, QoS 0, 32 B", "pair -r -s 32 --lag 5000", ALL,
              Target("cpu", 1, (MOSQUITTO,))),
    burst("burst-qos0", "1 pair, QoS 0, 16 B"),
    burst("burst-fan-out", "Fan-out 1 to 100, QoS 0, 64 B"),
    memory("G", "G. Idle connection, persistent session", f"preset idle-persistent {SOURCES}", PEERS,
           Target("bytes", 1000)),
    replace(memory("idle-tls", "Idle TLS connection, clean session", "idle -c 5000", PEERS, Target("bytes", 2500)),
            rounds=HEADLINE_ROUNDS, uses_tls=True),
    replace(memory("idle-not-compact", "The same, with `compact: false`", "idle -c 5000", ()),
            options=",listeners.tls.compact=false", uses_tls=True),
    memory("subscriptions", "Connection with 1,000 subscriptions", "idle -c 100 --subscriptions 1000", PEERS,
           Target("bytes", 1, (MOSQUITTO,))),
    Row("H", "tls", "H. 1,500 TLS connections at once", "preset tls-storm", (),
        (Target("p99", 20_000), Target("refused", 0)), rounds=1, uses_tls=True),
    Row("stored-1n", "stored", "One node", STORED, PEERS, rounds=HEADLINE_ROUNDS, warmup=1, is_saturated=True),
    # These brokers take long to start, so they have a row with one round.
    Row("stored-synced", "stored", "One node, beside brokers that sync", STORED, (NATS, RABBITMQ), rounds=1, warmup=1,
        seconds=5, is_saturated=True),
    Row("stored-3n", "stored", "Three nodes, three voters", STORED, (BASELINE, NATS), options=",nodes=3", rounds=1,
        warmup=1, seconds=5, is_saturated=True),
    Row("stored-1m", "stored", "One node, 1 MiB messages",
        f"pair -q 1 -s {(1 << 20) - 100} --publishers 4 -F 1 --persistent", ALL, warmup=0.5, seconds=1.5,
        is_saturated=True),
    Row(LASTING, LASTING, "C, with a backlog", "preset fleet-8k-persistent --offline 48", rounds=1, seconds=120),
    Row("offline", "offline", "1,000 offline sessions", "offline -q 1 -s 256 --subscribers 1000 --messages 100 -F 20",
        rounds=1),
    *(bifromq(preset, 1) for preset in (
        "true_100k_100k_q1_p256_1mps", "share_100k_1000_q1_p256_1mps", "fanout_1_100000_q1_p256_1mps",
        "false_15k_15k_q1_p256_1mps")),
    *(bifromq(preset, 3) for preset in (
        "true_200k_200k_q1_p256_1mps", "share_200k_2000_q1_p256_1mps", "fanout_1_200000_q1_p256_1mps",
        "false_15k_15k_q1_p256_1mps")),
]
