"""Fails if the compiler has a warning about our code in the release build.

APUS_STRICT=1 has the same purpose, but it changes the compiler's flags, so that CI and `make test` could not share
a build. This script reads the diagnostics that SwiftPM stores with each Swift module. They are complete even if the
last build compiled nothing. No such file exists for C, so the few C files are parsed again.
"""

import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
SOURCE_FOLDERS = ["Sources", "Tests", "Perf"]


def is_ours(module: Path) -> bool:
    """Whether a module's sources are in this repository. The folder of a removed module stays in the build."""
    first = Path((module / "sources").read_text().splitlines()[0].strip("'\""))
    return first.exists() and any(first.is_relative_to(ROOT / folder) for folder in SOURCE_FOLDERS)


def diagnostics(file: Path) -> list[str]:
    """The file names and messages in a serialized diagnostics file, if it names a Swift file."""
    texts = [text.decode() for text in re.findall(rb"[ -~]{12,}", file.read_bytes())]
    return texts if any(".swift" in text for text in texts) else []


def main() -> int:
    modules = [file.parent for file in sorted(ROOT.glob(".build/release/*.build/sources")) if is_ours(file.parent)]
    files = [file for module in modules for file in module.glob("*.dia")]
    if not files:
        print("error: .build/release has no diagnostics files; run `make build-tests` first")
        return 1
    status = 0
    for file in files:
        if texts := diagnostics(file):
            print(f"error: the module {file.parent.stem} has warnings:", *texts, sep="\n  ")
            status = 1
    sources = sorted(ROOT.glob("CShims/*/*.c"))
    for source in sources:
        flags = ["-fsyntax-only", "-Wall", "-Wextra", "-Werror", f"-I{source.parent / 'include'}"]
        status |= subprocess.run(["clang", *flags, source]).returncode != 0
    print(f"checked {len(files)} Swift modules and {len(sources)} C files for warnings")
    return status


if __name__ == "__main__":
    sys.exit(main())
