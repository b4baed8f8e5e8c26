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
# The rows that README.md repeats are measured for this long.
HEADLINE_SECONDS = 10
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
    # Whether the broker has half a core for all its threads, and the generator another core.
    is_pinned: bool = False
    # For a scenario file.
    devices: int = 0
    rate: int = 0
    # Instead of a scenario: a script in Tests/System/EndToEnd that prints its results, and its argument.
    script: str = ""
    messages: int = 0

    @property
    def has_default_loops(self) -> bool:
        """Whether Apus has its default loops, and FlashMQ as many threads. Other rows have one of each."""
        return self.table in ("real", "fleet", "stored", "memory", LASTING)

    @property
    def variables(self) -> dict[str, str]:
        """The environment of a scenario file. Each broker is discarded, so its sessions need not be deleted."""
        return {"DEVICES": str(self.devices), "RATE": str(self.rate), "HOLD": f"{round(self.seconds * 1000)}ms",
                "TRANSPORT": "tls", "KEEP_SESSIONS": "true"}

    def quick(self) -> "Row":
        """A small version, which only shows that the row can be measured."""
        scenario = re.sub(r"(-c|--publishers) (\d{4,})", lambda found: f"{found[1]} {int(found[2]) // QUICK_DIVISOR}",
                          self.scenario)
        # These rows are computed from whole seconds.
        seconds = 2.2 if self.devices or self.name == LASTING else min(self.seconds, 0.3)
        return dataclasses.replace(
            self, scenario=re.sub(r"--offline \d+", "--offline 1", scenario), rounds=1, warmup=0.1, seconds=seconds,
            devices=self.devices // QUICK_DIVISOR, rate=self.rate // QUICK_DIVISOR,
            messages=self.messages // QUICK_DIVISOR)


NO_COSTLIER = Target("cpu", 1.1, (BASELINE,))


def saturated(name: str, table: str, title: str, preset: str, others: tuple[str, ...], target: Target) -> Row:
    return Row(name, table, title, f"preset {preset}", others, (target,), warmup=0.3, seconds=1)


def burst(preset: str, title: str) -> Row:
    return saturated(preset, "burst", title, preset, (BASELINE, *PEERS, FORWARDER), NO_COSTLIER)


def bifromq(preset: str, nodes: int, voters: int) -> Row:
    """A scenario of BifroMQ's test report, scaled from 32 cores to one loop for each node."""
    name = f"{preset}_{nodes}n" + (f"{voters}v" if preset.startswith("false") else "")
    return Row(
        name, "bifromq", f"`{name}`", f"preset {preset} --scale 0.03125 --cross-nodes",
        options=f",nodes={nodes},cluster.voters={voters}" if nodes > 1 else "", rounds=1)


def real(nodes: int, rate: int, others: tuple[str, ...], *targets: Target, gather: str = "") -> Row:
    title = f"{'One node' if nodes == 1 else 'Three nodes'}, {rate:,}/s" + f", `gatherEvents: {gather}`" * bool(gather)
    options = f",nodes={nodes}" * (nodes > 1) + f",gatherEvents={gather}" * bool(gather)
    name = f"real-{nodes}n-{rate}" + f"-{gather}" * bool(gather)
    return Row(
        name, "real", title, f"{REAL} --publishers 3000 --rate {rate}",
        others, targets, options, rounds=2, warmup=3000 / rate + 0.2, seconds=HEADLINE_SECONDS, uses_tls=True)


PROMPT = Target("p99", 10_000)
CAPACITY = "capacity"
LASTING = "lasting"
COMMANDS = "commands"

ROWS = [
    Row(CAPACITY, CAPACITY, "Half a core, p99 below 50 ms", "", (BASELINE, *PEERS), seconds=60, uses_tls=True,
        is_pinned=True, devices=6000, rate=8_000),
    Row("saturated-core", CAPACITY, "Half a core, saturated: each device awaits its PUBACK",
        f"{REAL} --publishers 6000 -F 1", (BASELINE, *PEERS), (NO_COSTLIER,), rounds=1,
        seconds=HEADLINE_SECONDS, uses_tls=True, is_pinned=True),
    real(1, 3000, (BASELINE, *PEERS), NO_COSTLIER),
    dataclasses.replace(
        real(1, 3000, (BASELINE, *PEERS), NO_COSTLIER), name="slow-backend",
        title="One node, 3,000/s, a backend that takes 20 ms",
        scenario=f"{REAL} --publishers 3000 --rate 3000 --round-trip 20ms"),
    Row(COMMANDS, "real", "One node, 3,000 commands/s from six backends to random devices",
        shlex.join(["run", str(SCENARIOS / "commands.yaml")]), (BASELINE, *PEERS), (NO_COSTLIER,), rounds=2,
        seconds=HEADLINE_SECONDS, uses_tls=True, devices=3000, rate=3000),
    real(1, 3000, (MOSQUITTO,), Target("cpu", 1, (MOSQUITTO,)), PROMPT, gather="2ms"),
    real(3, 500, (BASELINE,), NO_COSTLIER),
    real(3, 3000, (BASELINE,), NO_COSTLIER),
    real(3, 3000, (MOSQUITTO,), Target("cpu", 2.3, (MOSQUITTO,)), PROMPT, gather="2ms"),
    Row("A", "fleet", "A. 8,000 devices, 8,000/s", "preset fleet-8k", (*PEERS, FORWARDER),
        (Target("cpu", 0.85, PEERS), Target("p50", 1.2, PEERS))),
    Row("B", "fleet", "B. 1,000 devices, 1,000/s, persistent", "preset fleet-1k-persistent",
        (*PEERS, NATS, RABBITMQ), (Target("cpu", 2, (MOSQUITTO,)),), rounds=2, seconds=HEADLINE_SECONDS),
    Row("C", "fleet", "C. 8,000 devices, 8,000/s, persistent", "preset fleet-8k-persistent", (BASELINE, *PEERS),
        (Target("cpu", 1, (MOSQUITTO,)), Target("p99", 3000))),
    Row("D", "fleet", "D. As B, on three nodes", "preset fleet-1k-persistent", (BASELINE,), options=",nodes=3"),
    saturated("E", "saturated", "E. 50,000 topics, 64 B", "many-topics", (TWO_LOOPS, *PEERS, FORWARDER),
              Target("cpu", 0.4, (FLASHMQ,))),
    saturated("F", "saturated", "F. 128 KiB messages", "large-messages", (*PEERS, FORWARDER),
              Target("cpu", 1, (FLASHMQ,))),
    Row("G", "memory", "G. Idle connection, persistent session", f"preset idle-persistent {SOURCES}", PEERS,
        (Target("bytes", 1000),), rounds=1, seconds=5),
    Row("H", "tls", "H. 1,500 TLS connections at once", "preset tls-storm", (),
        (Target("p99", 20_000), Target("refused", 0)), rounds=1, uses_tls=True),
    burst("burst-qos0", "1 pair, QoS 0, 16 B"),
    burst("burst-qos1", "10 pairs, QoS 1, 64 B"),
    burst("burst-fan-out", "Fan-out 1 to 100, QoS 0, 64 B"),
    Row("idle", "memory", "Idle connection, clean session", f"idle -c 15000 {SOURCES}", rounds=1, seconds=0.5),
    Row("idle-tls", "memory", "Idle TLS connection, clean session", "idle -c 5000", PEERS,
        (Target("bytes", 2500),), rounds=1, seconds=5, uses_tls=True),
    Row("idle-not-compact", "memory", "The same, with `compact: false`", "idle -c 5000",
        options=",listeners.tls.compact=false", rounds=1, seconds=5, uses_tls=True),
    Row("subscriptions", "memory", "Connection with 1,000 subscriptions", "idle -c 100 --subscriptions 1000", PEERS,
        (Target("bytes", 1, (MOSQUITTO,)),), rounds=1, seconds=5),
    Row("stored-1n", "stored", "One node", STORED, (*PEERS, NATS, RABBITMQ), rounds=1, warmup=0.5,
        seconds=HEADLINE_SECONDS),
    Row("stored-3n", "stored", "Three nodes, three voters", STORED, (BASELINE, NATS), options=",nodes=3", rounds=1,
        warmup=0.5, seconds=HEADLINE_SECONDS),
    *(Row(f"stored-{size}m", "stored", f"One node, {size} MiB messages",
          f"pair -q 1 -s {(size << 20) - 100} --publishers 4 -F 1 --persistent", (BASELINE,), warmup=0.5)
      for size in (1, 8)),
    Row("retained", "saturated", "One retained topic, QoS 0, 32 B", "pair -r -s 32 --lag 5000", (BASELINE, *PEERS),
        (Target("cpu", 1, (MOSQUITTO,)),), warmup=0.3, seconds=1),
    Row("connect-1n", "connect", "One node, one filter", f"idle -c 6000 {SOURCES}", PEERS, rounds=1, seconds=0.1),
    Row("connect-12n", "connect", "Twelve nodes, one filter", f"idle -c 6000 {SOURCES}", (BASELINE,),
        options=",nodes=12", rounds=2, seconds=0.1),
    *(Row(f"filters-{count}", "connect", f"Persistent session, {count:,} filters",
          f"idle -c 1 --persistent --subscriptions {count}", (BASELINE,), seconds=0.1) for count in (1000, 10_000)),
    Row(LASTING, LASTING, "C, for five minutes", "preset fleet-8k-persistent --offline 120", rounds=1, seconds=300),
    Row("streams", "streams", "A stream", "", script="measure_streams.py", messages=10_000_000),
    Row("delayed", "delayed", "Delayed messages", "", script="measure_delayed.py", messages=1_000_000),
    Row("offline", "offline", "1,000 offline sessions", "offline -q 1 -s 256 --subscribers 1000 --messages 100 -F 20",
        rounds=1),
    bifromq("true_2k_2k_q0_p32_100mps", 1, 1),
    bifromq("true_2k_2k_q1_p32_100mps", 1, 1),
    bifromq("true_100k_100k_q1_p256_1mps", 1, 1),
    bifromq("share_100k_1000_q1_p256_1mps", 1, 1),
    bifromq("fanout_1_100000_q1_p256_1mps", 1, 1),
    bifromq("true_5k_5k_q0_p32_100mps", 3, 3),
    bifromq("true_4k_4k_q1_p32_100mps", 3, 3),
    bifromq("true_200k_200k_q1_p256_1mps", 3, 3),
    bifromq("share_200k_2000_q1_p256_1mps", 3, 3),
    bifromq("fanout_1_200000_q1_p256_1mps", 3, 3),
    bifromq("false_15k_15k_q1_p256_1mps", 1, 1),
    bifromq("false_30k_30k_q1_p256_1mps", 3, 1),
    bifromq("false_15k_15k_q1_p256_1mps", 3, 3),
    bifromq("false_300_300_q1_p32_50mps", 1, 1),
    bifromq("false_900_900_q1_p32_50mps", 3, 1),
    bifromq("false_300_300_q1_p32_50mps", 3, 3),
]
