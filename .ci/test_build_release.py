"""Which release `make upgrade-test` starts from."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = "Tests/System/Compatibility/build-release.sh"
MAKEFILE = "build-apus:\n\tinstall -D Package.swift .build/release/apus\n"


class BuildReleaseTests(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / SCRIPT).parent.mkdir(parents=True)
        shutil.copy(Path(__file__).resolve().parents[1] / SCRIPT, self.root / SCRIPT)
        (self.root / "Makefile").write_text(MAKEFILE)
        self.git("init")
        self.with_packages = self.release('.package(url: "https://example.com/a", from: "1.0.0")')

    def git(self, *arguments: str) -> str:
        command = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com", *arguments]
        return subprocess.run(command, cwd=self.root, capture_output=True, text=True, check=True).stdout.strip()

    def release(self, manifest: str) -> str:
        (self.root / "Package.swift").write_text(manifest)
        self.git("add", ".")
        self.git("commit", "-m", "release")
        return self.git("rev-parse", "HEAD")

    def build(self, *commits: str) -> subprocess.CompletedProcess[str]:
        (self.root / "CHANGELOG.md").write_text("".join(f"Commit: `{commit}`\n" for commit in commits))
        return subprocess.run([self.root / SCRIPT], capture_output=True, text=True, check=False)

    def test_the_first_release_of_the_changelog_is_built(self) -> None:
        result = self.build(self.release("no packages"), self.with_packages)
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertEqual(Path(result.stdout.strip()).read_text(), "no packages")

    def test_a_version_selects_an_earlier_release(self) -> None:
        sections = [f"## {name} (date)\n\nCommit: `{self.release(name)}`\n" for name in ("0.11.0", "0.10.0")]
        (self.root / "CHANGELOG.md").write_text("".join(sections))
        result = subprocess.run([self.root / SCRIPT, "0.10.0"], capture_output=True, text=True, check=True)
        self.assertEqual(Path(result.stdout.strip()).read_text(), "0.10.0")

    def test_a_release_that_needs_packages_is_refused_with_a_remedy(self) -> None:
        result = self.build(self.with_packages)
        self.assertEqual((result.returncode, result.stdout), (1, ""))
        self.assertRegex(result.stderr, "needs Swift packages.*set OLD_APUS")
