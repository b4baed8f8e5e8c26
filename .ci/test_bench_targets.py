"""Perf/targets.py neither mixes nor publishes results that do not belong together. A stub stands in for apus-perf."""

import json
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Mapping

ROOT = pathlib.Path(__file__).resolve().parent.parent
PAGES = ("README.md", "Docs/Compare/RESULTS.md", "Docs/Internals/PERFORMANCE.md")
PASSED = {"checks": [{"passed": True}]}
END = {"line": "end", "sent": 1, "received": 1, "received_per_second": 777, **PASSED, "cpu_us_per_message": {"user": 1}}
# It notes the file of each row that it runs. It is interrupted in the row that the file `interrupt` names.
STUB = f"""#!/bin/sh
folder=$(dirname "$0")
while [ "$1" != --json ]; do shift; done
basename "$2" .jsonl >> "$folder/measured"
[ "$(basename "$2" .jsonl)" = "$(cat "$folder/interrupt")" ] && kill $PPID && exec sleep 300
echo '{json.dumps({"line": "run", "broker": {"name": "apus", "loops": 4}})}
{json.dumps(END)}' > "$2"
"""
# At saturation, Apus carries 1,000/s and its peers 800/s. With a p99 below 50 ms, each holds the rate in NAME.holds,
# but mosquitto only without TCP_NODELAY.
CAPACITY_STUB = f"""#!/bin/sh
folder=$(dirname "$0") name=${{4%%:*}} passed=true
case "$4" in *nodelay=true) name=worse passed=false ;; esac
while [ "$1" != --json ]; do shift; done
record() {{
    echo '{json.dumps({"line": "run", "broker": {"name": "NAME"}})}
{json.dumps(END)}' | sed "s/NAME/$1/; s/777/$2/; s/true/$passed/"
}}
if [ -z "$RATE" ]; then
    (record apus 1000; record mosquitto 800; record flashmq 800) > "$2"
else
    echo "$RATE" >> "$folder/$name.tried"
    $passed && [ "$RATE" -le "$(cat "$folder/$name.holds")" ] || passed=false
    record "$name" "$RATE" > "$2"
fi
"""


def stage(name: str, cpu_seconds: float, **counts: int) -> dict[str, object]:
    return {"name": name, "seconds": 1, "broker_cpu_seconds": cpu_seconds, "groups": [{"counts": counts}]}


class BenchTargetsTests(unittest.TestCase):
    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "Perf/Suite", self.root / "Perf/Suite")
        for name in (*PAGES, "Perf/targets.py", "Perf/Baselines/results.json"):
            self.write(name, (ROOT / name).read_text())
        for name in ("apus", "apus-perf"):
            self.write(f".build/release/{name}", STUB)

    def write(self, name: str, text: str) -> None:
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def expect(self, arguments: str, status: int, words: str = "") -> None:
        done = subprocess.run(
            [sys.executable, "-B", str(self.root / "Perf/targets.py"), "--commit", "abc", *arguments.split()],
            capture_output=True, text=True, timeout=300)
        self.assertEqual(done.returncode, status, done.stderr)
        self.assertIn(words, done.stderr)

    def commands(self, *arguments: str) -> list[str]:
        """The lines of --list, with all peers installed."""
        peers = [f"--{name}=/bin/true" for name in ("baseline", "mosquitto", "flashmq", "nats", "rabbitmq")]
        return subprocess.run([sys.executable, "-B", str(self.root / "Perf/targets.py"), "--list", *peers, *arguments],
                              capture_output=True, text=True, check=True).stdout.splitlines()

    def page(self, name: str = "RESULTS.md") -> str:
        return (self.root / ".build/bench" / name).read_text()

    def render(self, runs: Mapping[str, object]) -> str:
        """Writes the pages from a file in the format of 0.8.0."""
        self.write(".build/bench/results.json", json.dumps({
            "conditions": {"Commit": "abc", "Processor": "one"}, "runs": runs, "timeline": [], "outputs": {},
            "origin": {}}))
        self.expect("--no-run", 0)
        return self.page()

    def search(self, apus: int, mosquitto: int, status: int) -> list[list[str]]:
        """Measures the capacity of brokers that hold these rates. Returns the rates that each was tried at."""
        self.write(".build/release/apus-perf", CAPACITY_STUB)
        for name, rate in {"apus": apus, "mosquitto": mosquitto, "flashmq": 1000}.items():
            self.write(f".build/release/{name}.holds", str(rate))
        self.expect("--only capacity --mosquitto /bin/true --flashmq /bin/true", status)
        return [(self.root / f".build/release/{name}.tried").read_text().split() for name in ("apus", "mosquitto")]

    def test_each_broker_descends_or_climbs_the_same_rates_from_below_its_saturation(self) -> None:
        apus, mosquitto = self.search(apus=600, mosquitto=850, status=0)
        self.assertEqual(apus, ["810", "729", "656", "590"])
        self.assertEqual(mosquitto, ["656", "729", "810", "900"])
        for cells in ("| Apus | 590 |", "| mosquitto | 810 |", "| FlashMQ | 1,000 |"):
            self.assertIn(cells, self.page().split("p99 below 50 ms |")[1])

    def test_a_broker_that_holds_the_highest_rate_is_marked_as_a_lower_bound(self) -> None:
        self.search(apus=9000, mosquitto=850, status=0)
        self.assertIn("| Apus | 1,520 † |", self.page())

    def test_a_broker_that_holds_no_rate_is_below_the_lowest_that_was_tried(self) -> None:
        _, mosquitto = self.search(apus=1000, mosquitto=0, status=1)
        self.assertIn(f"| mosquitto | below {mosquitto[-1]} | – |", self.page())

    def test_a_capacity_without_a_tried_rate_is_not_called_failed(self) -> None:
        self.assertIn("| no result | – |", self.render({"capacity": {"Apus": []}}))

    def test_the_tables_of_the_readme_run_on_default_loops_and_flashmq_gets_as_many_threads(self) -> None:
        for line in self.commands("--only", "^(real|fleet|stored|memory|device|lasting)$"):
            for name, options in re.findall(r"--broker (\w+):(\S+)", line):
                self.assertEqual("loops=auto" in options, name in ("apus", "earlier", "flashmq"), line)
        self.assertNotIn("loops=auto", "".join(self.commands("--only", "capacity|saturated")))

    def test_the_pages_say_how_many_loops_are_the_default(self) -> None:
        self.expect("--only ^real-1n-3000$", 0)
        self.assertIn("Default loops of Apus | 4 |", self.page())
        self.assertIn("default number of event loops (4)", self.page("README.md"))

    def test_no_row_turns_syncing_off(self) -> None:
        self.assertEqual([line for line in self.commands() if "fsync" in line], [])

    def test_only_one_memory_row_sets_compact(self) -> None:
        changed = [line for line in self.commands() if "compact=" in line]
        self.assertEqual([line.split(":")[0] for line in changed], ["idle-not-compact"])
        self.assertIn("compact=false", changed[0])

    def test_each_row_of_the_readme_has_at_least_five_rounds(self) -> None:
        self.expect("--publish", 0)
        rounds = {line.split(":")[0]: int(re.findall(r"--rounds (\d+)", line)[0]) for line in self.commands()}
        few = {name: [{"rate": 1, "cpu": 1, "p50": 1, "bytes": 1}] for name in ("Apus", "mosquitto")}
        self.render({name: few for name, count in rounds.items() if count >= 5})
        self.assertEqual(self.page("README.md").count("\n| **"), (self.root / "README.md").read_text().count("\n| **"))

    def test_the_readme_states_the_fewest_rounds_of_its_figures(self) -> None:
        self.render({"idle-tls": {"Apus": [{"bytes": 1}] * 5, "mosquitto": [{"bytes": 2}] * 3}})
        self.assertIn("the median of 3 alternating rounds", self.page("README.md"))

    def test_an_event_of_a_device_costs_the_cpu_time_of_its_stages_and_a_full_handshake_is_marked(self) -> None:
        stages = [stage("warm-up", 9, connects=1), stage("connect", 0.02, connects=100), stage("connect", 0.01),
                  stage("return", 0.01, connects=100, resumedHandshakes=5), stage("steady", 0.002, pingResponses=100)]
        self.write(".build/release/apus-perf", STUB.replace(json.dumps(END), json.dumps(END | {"stages": stages})))
        self.expect("--only device", 0)
        for line in ("connects with TLS | 300 µs |", "returns without TLS | 100 µs |", "returns with TLS | 100 µs ‡ |",
                     "keep-alive with TLS | 20 µs"):
            self.assertIn(line, self.page())

    def test_an_interrupted_run_continues_with_its_unfinished_row_and_can_be_published(self) -> None:
        measured = self.root / ".build/release/measured"
        self.write(".build/release/interrupt", "B")
        self.expect("--continue --publish", 128 + signal.SIGTERM)
        before = set(measured.read_text().split())
        measured.unlink()
        self.write(".build/release/interrupt", "")
        self.expect("--continue --publish", 0)
        self.assertIn("A", before)
        self.assertEqual(before & set(measured.read_text().split()), {"B"})
        self.expect("--continue --commit def", 1, "Commit was abc and is def")

    def test_the_pages_and_charts_show_the_published_results(self) -> None:
        self.write(".build/bench/results.json", (ROOT / "Perf/Baselines/results.json").read_text())
        self.expect("--no-run", 0)
        for path in [*(ROOT / name for name in PAGES), *ROOT.glob("Docs/*/performance-*.svg")]:
            self.assertEqual(path.read_text(), self.page(path.name), path)

    def test_publishing_replaces_the_results_on_every_page(self) -> None:
        self.expect("--publish", 0)
        for name in PAGES:
            self.assertIn("| 777 |", (self.root / name).read_text())
            self.assertNotIn("‡", (self.root / name).read_text())

    def test_the_readme_names_its_commit_and_has_no_column_for_a_broker_without_results(self) -> None:
        self.expect("--only stored-1n", 0)
        page = (self.root / ".build/bench/README.md").read_text()
        self.assertIn("| Apus |\n", page)
        self.assertIn("| **Saturation:**", page)
        self.assertIn("Measured with commit abc on ", page)

    def test_the_readme_names_the_version_of_each_peer(self) -> None:
        self.write(".build/bench/results.json", json.dumps({
            "conditions": {"Commit": "abc", "Processor": "one", "mosquitto": "mosquitto version 2.0.11"},
            "runs": {"idle-tls": {"Apus": [{"bytes": 1}], "mosquitto": [{"bytes": 2}]}}, "origin": {}}))
        self.expect("--no-run", 0)
        self.assertIn("| Apus | mosquitto 2.0.11 |", self.page("README.md"))

    def test_a_busy_program_is_stopped_and_continued_and_keeps_its_status(self) -> None:
        program = "import signal, sys\nsignal.signal(signal.SIGCONT, lambda *_: sys.exit(3))\nwhile True: pass"
        done = subprocess.run([sys.executable, "-B", str(ROOT / "Perf/Suite/throttle.py"), "0.01", sys.executable, "-c",
                               program], capture_output=True, text=True, timeout=300)
        self.assertEqual(done.returncode, 3, done.stderr)

    def test_no_table_or_chart_is_on_two_pages(self) -> None:
        names = [name for page in PAGES for name in re.findall(r"<!-- results: (\S+)", (ROOT / page).read_text())]
        self.assertCountEqual(names, set(names))

    def test_a_chart_is_written_only_beside_its_page(self) -> None:
        self.expect("--publish", 0)
        self.assertCountEqual([path.parent for path in self.root.rglob("performance-fleet-cpu.svg")],
                              [self.root / "Docs/Compare", self.root / ".build/bench"])

    def test_partial_quick_or_uncommitted_results_are_not_published(self) -> None:
        for arguments in ("--only device", "--no-run", "--quick", "--rounds 1", "--commit abc-dirty"):
            self.expect(f"--publish {arguments}", 1, "not published")

    def test_rows_of_another_commit_program_or_machine_are_not_added(self) -> None:
        self.expect("--only ^A$", 0)
        self.expect("--only ^B$", 0)
        self.expect("--only ^B$ --commit def", 1, "Commit was abc and is def")
        self.write(".build/release/apus", STUB + "\n")
        self.expect("--only ^B$", 1, "apus was")
        results = json.loads((self.root / ".build/bench/results.json").read_text())
        results["origin"]["Processor"] = "another"
        self.write(".build/bench/results.json", json.dumps(results))
        self.expect("--only ^B$", 1, "Processor was another")
