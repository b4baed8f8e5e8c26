"""The checks of `.ci/nightly` and `.ci/release`, and the nights on which they run."""

from dataclasses import dataclass

# The runner ends a nightly run after this time, and the run then fails. A minute remains for ending its processes.
NIGHT_MINUTES_MAX = 119
# The planned times of a night may add up to this. The rest is for a slow machine, and for the rerun of failures.
PLANNED_MINUTES_MAX = 110
# The planned time of `setup` and `build` in a new clone.
PREPARATION_MINUTES = 20
# 1 is Monday.
NIGHTS = range(1, 8)


@dataclass(frozen=True)
class Check:
    """`arguments` are those of make, in which {seed} stands for the first seed.

    The check fails after `limit` minutes. `planned` is an estimate of its minutes on two cores, with its own builds.
    It runs only on `night`, if that is set. `part` tells the checks of one make target apart.
    """

    arguments: str
    limit: float
    planned: float = 0
    night: int | None = None
    part: str = ""

    @property
    def name(self) -> str:
        return self.arguments.split()[0] + (f"/{self.part}" if self.part else "")


def simulator(kind: str, minutes: int) -> Check:
    """The plan adds a minute for the build and the last seeds."""
    return Check(f"simulate-{kind} SEED={{seed}} MINUTES={minutes}", limit=minutes + 15, planned=minutes + 1)


NIGHTLY = [
    Check("lint WORKFLOWS=1", limit=15, planned=2),
    Check("bench-check PARTS=growth", limit=15, planned=3, part="growth"),
    Check("simulate-marks SEED={seed}0", limit=45, planned=9),
    simulator("cluster", 2),
    simulator("sessions", 1),
    simulator("ranges", 2),
    simulator("groups", 1),
    simulator("gossip", 1),

    Check("conformance", limit=60, planned=22, night=1),
    Check("clients", limit=30, planned=3, night=1),
    Check("monitoring", limit=30, planned=3, night=1),
    Check("end-to-end FILTER=test_transfer.py TRANSFER_FULL_SIZE=1", limit=15, planned=1, night=1, part="transfer"),

    Check("upgrade-test", limit=60, planned=17, night=2),
    Check("elastic", limit=30, planned=8, night=2),
    Check("any-node", limit=15, planned=3, night=2),
    Check("shards ARGS='-k four_shards -k memory'", limit=15, planned=1, night=2),

    Check("cluster-test SEEDS={seed}", limit=60, planned=18, night=3),
    Check("partitions", limit=20, planned=7, night=3),
    Check("cluster-soak", limit=30, planned=3, night=3),

    Check("rehearsal SEED={seed}", limit=30, planned=15, night=4),
    Check("rollout", limit=30, planned=10, night=4),
    Check("repair-test", limit=15, planned=3, night=4),
    Check("large-memory ARGS='--nodes 3'", limit=20, planned=5, night=4),

    Check("fuzz-api", limit=60, planned=15, night=5),
    Check("fuzz-all SEED={seed} EACH=10", limit=30, planned=9, night=5),
    Check("bad-input", limit=30, planned=5, night=5),

    Check("fleet", limit=30, planned=8, night=6),
    Check("turns", limit=30, planned=9, night=6),
    Check("rebalance-test", limit=20, planned=6, night=6),
    Check("presence", limit=15, planned=6, night=6),

    Check("console-test", limit=30, planned=7, night=7),
    Check("slow-examples", limit=20, planned=7, night=7),
    Check("connector-outages", limit=15, planned=5, night=7),
    Check("real-destinations", limit=15, planned=4, night=7),
    Check("crashes", limit=30, planned=3, night=7),
    Check("power-cuts", limit=30, planned=3, night=7),

    *(Check(f"mutants APUS_MUTANTS_DIR=$PWD/.build-mutants ARGS='--share {night}/{len(NIGHTS)}'",
            limit=60, planned=30, night=night, part=str(night)) for night in NIGHTS),
]

# The checks that need a further build or take an hour, and the full sizes of those that a night shortens.
RELEASE = [
    Check("simulate-sessions SEED={seed} COUNT=500", limit=60),
    Check("simulate-cluster SEED={seed} SEEDS=5000", limit=180),
    Check("simulate-ranges SEED={seed} COUNT=200", limit=60),
    Check("simulate-groups SEED={seed} COUNT=1000", limit=60),
    Check("simulate-gossip SEED={seed} COUNT=100", limit=60),
    Check("fuzz-all SEED={seed}", limit=60),
    Check("upgrade-test", limit=90, part="released"),
    Check("upgrade-test PATCHED=1", limit=90, part="patched"),
    Check("rehearsal ARGS='--short --sabotage'", limit=30),
    Check("migration-test SEED={seed}", limit=30),
    Check("stalling-disk", limit=15),
    Check("large-memory", limit=40),
    Check("shards", limit=30),
    Check("measure-memory", limit=120),
    Check("million", limit=300),
    Check("packaging-test", limit=120),
    Check("container-test", limit=120),
    Check("install-test SUITE=trixie", limit=90),
    Check("embedding", limit=90),
    Check("examples ARGS='--page Docs/Start/TUTORIAL.md'", limit=15, part="tutorial"),
    Check("endurance", limit=90),
    Check("sanitize", limit=360),
    Check("sanitize-cluster", limit=90),
]


def plan(checks: list[Check], night: str, failures: dict[str, int]) -> list[Check]:
    """The checks that failed on any night, and then those of `night`, which is a number or `all`."""
    failed = [one for one in checks if one.name in failures]
    due = [one for one in checks if one.night is None or night in ("all", str(one.night))]
    return failed + [one for one in due if one not in failed]
