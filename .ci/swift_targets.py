"""Prints the targets that `make test` must build, as the value of APUS_TESTS.

    swift_targets.py            all test targets except those of the load generator and the benchmarks
    swift_targets.py --perf     only those
    swift_targets.py FILTER     every target with a test that FILTER may match

A filter is a regular expression for test IDs, which have the form `Target.Suite/test()/File.swift`. Only words,
`.`, `/` and `|` are understood. Any other filter chooses all targets, so that no matching test is left out.
"""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
PERF_TARGETS = ["MicroTests", "PerfReportTests", "PerfTests"]
# The programs that a target's tests start. They are no dependencies in Package.swift, because they are not linked.
PROGRAMS = {"apusTests": ["apus"], "PerfTests": ["apus", "apus-perf"]}
DECLARED_NAME = re.compile(r"\b(?:struct|class|enum|extension|func) (\w+)")
# The labels of a test's arguments are a part of its ID.
LABEL = re.compile(r"[(,]\s*(\w+)(?: \w+)?:")


def test_targets(root: Path) -> list[str]:
    return re.findall(r'\btests\(\s*"(\w+)"', (root / "Package.swift").read_text())


def may_match(pattern: str, target: str, file: Path, text: str) -> bool:
    if "@Test" not in text:
        return False
    if not re.fullmatch(r"[\w./|]*", pattern):
        return True
    labels = [label for signature in re.findall(r"\bfunc \w+(\([^{]*)", text) for label in LABEL.findall(signature)]
    names = " ".join([target, file.name, *DECLARED_NAME.findall(text), *labels])
    return any(all(word in names for word in re.split(r"[./]", part)) for part in pattern.split("|"))


def needed(root: Path, targets: list[str], pattern: str = "") -> list[str]:
    """Those of `targets` that `pattern` may match, and the programs that they need."""
    names = []
    for target in targets:
        files = {file: file.read_text() for file in (root / "Tests" / target).rglob("*.swift")}
        texts = [text for file, text in files.items() if may_match(pattern, target, file, text)]
        if texts:
            names += [target, *PROGRAMS.get(target, [])]
        if any("\nimport fuzz\n" in text for text in texts):
            names.append("fuzz")
    return list(dict.fromkeys(names))


def main(arguments: list[str]) -> int:
    targets = test_targets(ROOT)
    if arguments == ["--perf"]:
        names = needed(ROOT, PERF_TARGETS)
    elif arguments:
        names = needed(ROOT, targets, "|".join(arguments)) or needed(ROOT, targets)
    else:
        names = needed(ROOT, [target for target in targets if target not in PERF_TARGETS])
    print(*names)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
