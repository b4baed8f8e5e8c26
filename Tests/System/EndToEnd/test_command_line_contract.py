"""What scripts rely on in the command lines of `apus` and `apus-perf`, as recorded from release 0.9.0.

New commands, options and fields are welcome. The wording and layout of help and of the parser's errors are free.
`command_line_contract.json` has these parts:

    commands     The options and subcommands of each command.
    lines        [command line, exit status, which of stdout (o) and stderr (e) are written, what a mock must receive,
                 texts that the output must contain, or with a leading ! must not]
    completions  What a shell offers for a value.
    compare      A line of `apus-perf compare`, and the options with which its scenario must run.
    shards       Saved runs, which must merge to the figures in `merged`.
"""

import json
import math
import os
import re
import shlex
import shutil
import time
import unittest

import harness
from command_sandbox import PERF, RECORD, Sandbox

# Release 0.9.0 misread these lines. They have the form of the recorded `lines`; False means no request.
CORRECTED_LINES = [
    ["apus ctl bans add client -xYh3k", 64, "e", False, ["-xYh3k", "'--'"]],
    ["apus ctl --json bans add client -xYh3k", 64, "e", False, ["'--'"]],
    ["apus ctl bans add client -- -xYh3k", 1, "e", {"POST /bans": {"client": "-xYh3k"}}],
    ["apus ctl bans add -help", 0, "o", False, ["USAGE"]],
    ["apus ctl users set bob -hunter2", 64, "e", False, ["standard input", "!hunter2"]],
    ["apus ctl retained list --tenant= lamps", 64, "e", False, ["--tenant"]],
    ["apus ctl clients disconnect --tenant= a b", 64, "e", False, ["--tenant"]],
    ["apus ctl publish t -5", 1, "e", {"POST /publish": {"payloadBase64": "LTU="}}],
]
# Options before the command, an alias, and values with the characters at which bash splits words.
MORE_COMPLETIONS = {
    "apus ctl --tenant users --json sessions l": "list", "apus ctl --url http://a:1 bans add --for 1h c": "client",
    "apus ctl tenants set a MaximumQoS=1 MQTT3": "MQTT3Enabled", "apus ctl bans add client c": "!client",
    "apus ctl keys create a --role=v": "--role=viewer", "apus check -- --s": "!--set",
}


def covers(found, wanted):
    """Equal, except that an object may have gained members."""
    if isinstance(wanted, dict):
        return isinstance(found, dict) and all(name in found and covers(found[name], wanted[name]) for name in wanted)
    if isinstance(wanted, list):
        return isinstance(found, list) and len(found) == len(wanted) and all(map(covers, found, wanted))
    if isinstance(wanted, float) and isinstance(found, (int, float)):
        return math.isclose(found, wanted, rel_tol=1e-6)
    return found == wanted


def lacking(words, offered):
    """The words that are not offered, and those with a leading ! that are."""
    return [word for word in words if (word.removeprefix("!") in offered) == word.startswith("!")]


def saved_lines(path, kind):
    return [row for row in map(json.loads, path.read_text().splitlines()) if row["line"] == kind]


@unittest.skipUnless(os.path.exists(PERF), "apus-perf is not beside the broker")
class ContractTests(unittest.TestCase):
    def setUp(self):
        self.sandbox = self.enterContext(Sandbox())

    def succeed(self, line, folder=None):
        done = self.sandbox.run(line, folder)
        self.assertEqual(done.returncode, 0, f"{line}: {done.stderr}")
        return done

    def check_line(self, line, status, streams, sent=None, texts=()):
        done, seen = self.sandbox.run(line), self.sandbox.seen
        self.assertEqual(done.returncode, status, done.stderr)
        self.assertIn(streams, ["o" * bool(done.stdout) + "e" * bool(done.stderr), "*"])
        if sent:
            self.assertTrue(any(covers(one, sent) for one in seen), f"sent {seen[-2:]}, not {sent}")
        elif sent is False:
            self.assertEqual([one for one in seen if isinstance(one, dict) and "/" in next(iter(one))], [])
        self.assertEqual(lacking(texts, done.stdout + done.stderr), [])

    def test_each_line_keeps_its_status_and_its_requests(self):
        for row in RECORD["lines"]:
            with self.subTest(row[0]):
                self.check_line(*row)

    def test_hyphens_and_empty_values_are_not_misread(self):
        for row in CORRECTED_LINES:
            with self.subTest(row[0]):
                self.check_line(*row)

    def test_help_names_the_options_and_subcommands(self):
        for command, words in RECORD["commands"].items():
            with self.subTest(command):
                done = self.succeed(command + " --help", self.sandbox.directory)
                named = re.findall(r"[\w-]+", done.stdout)
                self.assertEqual((lacking(self.sandbox.expand(words).split(), named), done.stderr), ([], ""))

    def wanted_completions(self):
        """Maps the beginnings of lines to the words that must be offered."""
        wanted = {line: words.split() for line, words in (RECORD["completions"] | MORE_COMPLETIONS).items()}
        for command, words in RECORD["commands"].items():
            for start, pattern in (" ", r"(?<!\S)\w\S*"), (" --", r"--\S+"):
                if found := re.findall(pattern, self.sandbox.expand(words)):
                    wanted[command + start] = found
        return wanted

    def check_completions(self, wanted, output, skips_line):
        """Each row of `output` has the number of a line, perhaps the line's complete words, and then the offers."""
        rows = {row.split()[0]: row.split()[1:] for row in output.splitlines() if row.strip()}
        for number, (line, words) in enumerate(wanted.items()):
            offered = rows[str(number)][line.count(" ") if skips_line else 0:]
            self.assertEqual(lacking(words, [word.rstrip("/=") for word in offered]), [], line)

    def test_bash_completes_commands_options_and_values(self):
        wanted = self.wanted_completions()
        keys = "set -f\n"
        keys += "".join(f"source <({name} --generate-completion-script bash)\n" for name in ("apus", "apus-perf"))
        # Meta-* inserts all completions, and Control-A goes to the start of the line.
        keys += "".join(f"{line}\x1b*\x01echo {number} \n" for number, line in enumerate(wanted))
        self.check_completions(wanted, self.sandbox.run("bash --norc -i", stdin=keys).stdout, skips_line=True)

    @unittest.skipUnless(shutil.which("fish"), "fish is not installed")
    def test_fish_completes_commands_options_and_values(self):
        wanted = self.wanted_completions()
        script = "".join(f"{name} --generate-completion-script fish | source\n" for name in ("apus", "apus-perf"))
        script += "".join(f"echo {number} (complete -C {shlex.quote(line)} | string split -f1 \\t)\n"
                          for number, line in enumerate(wanted))
        done = self.sandbox.run(shutil.which("fish"), stdin=script)
        self.assertEqual(done.stderr, "")
        self.check_completions(wanted, done.stdout, skips_line=False)

    def test_all_after_two_hyphens_reaches_the_scenario_of_compare(self):
        (line, head), folder = RECORD["compare"], self.sandbox.new_folder()
        self.assertTrue(self.succeed(line, folder).stdout)
        heads = saved_lines(folder / "runs.json", "run")
        self.assertTrue(covers(heads, [head, head]), heads)

    def test_saved_shards_merge_to_the_recorded_figures(self):
        (status, end), folder = RECORD["merged"], self.sandbox.new_folder()
        for number, rows in enumerate(RECORD["shards"], 1):
            text = "".join(json.dumps(row, separators=(",", ":")) + "\n" for row in rows)
            (folder / f"{number}.json").write_text(text)
        done = self.sandbox.run("apus-perf report 2.json --json merged.json 1.json", folder)
        self.assertEqual(done.returncode, status, done.stderr)
        found = saved_lines(folder / "merged.json", "end")[0]
        self.assertEqual([name for name in end if not covers(found.get(name), end[name])], [])
        self.assertEqual(self.sandbox.run("apus-perf report 1.json", folder).returncode, 64)
        page = self.succeed("apus-perf report merged.json -o - merged.json --title=Saved=runs", folder).stdout
        self.assertEqual(lacking(["<svg", "Saved=runs"], page), [])

    def test_a_new_shard_keeps_the_format_that_earlier_releases_merge(self):
        (node,) = self.enterContext(harness.Cluster()).start(1, {"limits.loopLag": "1m"})
        port, folder = node.listeners["tcp"].rpartition(":")[2], self.sandbox.new_folder()
        start = time.strftime("%FT%TZ", time.gmtime(time.time() + 4))
        self.succeed(f"apus-perf run s.yaml -p {port} --shard 1/1 --run r --start-at {start} --json new.json", folder)
        self.succeed("apus-perf report new.json", folder)
        (ledger,), (end,) = saved_lines(folder / "new.json", "ledger"), saved_lines(folder / "new.json", "end")
        histograms = json.loads(ledger["contents"])["histograms"]
        self.assertEqual((ledger["version"], sum(histograms[0]["buckets"][1::2])), (1, end["received"]))
        self.assertGreater(end["received"], 0)
        # A bucket is written as its highest value, and its count.
        for histogram in histograms:
            bits = {2: 8, 3: 11}[histogram["digits"]]
            for value in histogram["buckets"][::2]:
                self.assertEqual((value + 1) % (1 << max(6, value.bit_length() - bits)), 0, histogram)
