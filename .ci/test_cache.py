"""Tests of the build cache, with a small repository and a stand-in for the compiler."""

import contextlib
import io
import os
import pwd
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import cache

RECOVERING = Path(__file__).resolve().with_name("recovering.sh")


def write(folder: Path, *names: str, text: str = "old") -> None:
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def git(folder: Path, *arguments: str) -> str:
    return cache.output(folder, "git", "-c", "user.name=n", "-c", "user.email=e@example.com", *arguments)


class CacheTests(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.root = self.folder / "clone"
        self.checkout = self.folder / "cache/checkout"
        self.enterContext(mock.patch.dict(os.environ, {cache.VARIABLE: str(self.checkout.parent), "SWIFT": "echo 6"}))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        write(self.root, ".ci/steps.py", "Sources/a", "Tests/b")
        write(self.root, ".gitignore", text=".build*/\ndata/\n")
        git(self.root, "init")
        git(self.root, "add", ".")
        git(self.root, "commit", "-m", "first")

    def tree(self, root: Path | None = None) -> Path:
        with cache.working_tree(root or self.root) as tree:
            return tree

    def test_the_location_follows_the_environment(self) -> None:
        self.assertEqual(cache.location({"HOME": "/h", "XDG_CACHE_HOME": "/x"}), Path("/x/apus-ci"))
        self.assertEqual(cache.location({"HOME": "/h", "XDG_CACHE_HOME": ""}), Path("/h/.cache/apus-ci"))
        with mock.patch.object(pwd, "getpwuid", side_effect=[mock.Mock(pw_dir="/p"), KeyError]):
            self.assertEqual(cache.location({}), Path("/p/.cache/apus-ci"))
            self.assertRaises(cache.Unusable, cache.location, {})

    def test_uncommitted_changes_are_copied_and_stale_files_are_removed(self) -> None:
        write(self.tree(), "data/left-by-a-test", "Sources/stale")
        write(self.root, "Sources/a", "untracked", text="new")
        (self.root / ".ci/steps.py").chmod(0o755)
        shutil.rmtree(self.root / "Tests")
        self.assertEqual(self.tree(), self.checkout)
        self.assertEqual(cache.output(self.root, "diff", "-r", "--exclude=.git", ".", str(self.checkout)), "")
        self.assertTrue(os.access(self.checkout / ".ci/steps.py", os.X_OK))

    def test_a_folder_and_a_link_replace_each_other(self) -> None:
        self.tree()
        shutil.rmtree(self.root / "Tests")
        (self.root / "Tests").symlink_to("Sources")
        self.tree()
        self.assertEqual((self.checkout / "Tests").readlink(), Path("Sources"))
        (self.root / "Tests").unlink()
        write(self.root, "Tests/a", text="new")
        self.tree()
        self.assertEqual([(self.checkout / name).read_text() for name in ("Sources/a", "Tests/a")], ["old", "new"])

    def test_a_built_clone_is_adopted_and_only_changed_files_get_a_new_time(self) -> None:
        git(self.root, "clone", ".", str(self.checkout))
        names = ["Sources/a", "Tests/b", ".build/a.o", ".build-debug/a.o", ".build-lint/installed"]
        write(self.checkout, *names)
        write(self.root, "Sources/a", text="new")
        for path in [self.root / "Sources/a", *(self.checkout / name for name in names)]:
            os.utime(path, (1, 1))
        for _ in range(2):
            self.tree()
            self.assertEqual([name for name in names if (self.checkout / name).stat().st_mtime != 1], ["Sources/a"])

    def test_the_copy_has_the_history_of_any_kind_of_clone_despite_a_stale_git_lock(self) -> None:
        git(self.root, "worktree", "add", "--detach", "../detached")
        git(self.root, "commit", "--allow-empty", "-m", "second")
        git(self.folder, "clone", "--depth=1", self.root.as_uri(), "shallow")
        for root in [self.folder / "shallow", self.folder / "detached", self.root]:
            self.assertEqual(self.tree(root), self.checkout)
            self.assertEqual(git(self.checkout, "rev-list", "HEAD"), git(root, "rev-list", "HEAD"))
            self.assertEqual(git(self.checkout, "status", "--porcelain"), "")
            write(self.checkout, ".git/index.lock")

    def test_another_compiler_discards_only_the_swift_builds(self) -> None:
        write(self.tree(), ".build/a.o", ".build-debug/a.o", ".build-lint/installed")
        os.environ["SWIFT"] = "echo 7"
        self.assertEqual([path.name for path in self.tree().glob(".build*")], [".build-lint"])

    def test_a_second_run_builds_in_place_until_the_first_has_ended(self) -> None:
        with cache.working_tree(self.root):
            self.assertEqual(self.tree(), self.root)
        self.assertEqual(self.tree(), self.checkout)

    def test_an_unusable_folder_is_left_alone(self) -> None:
        write(self.folder, "file", "foreign/checkout/work")
        for choice in ["off", self.folder / "file", self.folder / "foreign", self.root / "inside"]:
            os.environ[cache.VARIABLE] = str(choice)
            self.assertEqual(self.tree(), self.root, choice)
        self.assertTrue((self.folder / "foreign/checkout/work").exists())

    def test_sources_without_git_build_in_place(self) -> None:
        shutil.rmtree(self.root / ".git")
        self.assertEqual(self.tree(), self.root)

    def test_a_run_inside_the_copy_changes_nothing(self) -> None:
        write(self.tree(), "data/kept")
        self.assertTrue((self.tree(self.checkout) / "data/kept").exists())


class RecoveryTests(unittest.TestCase):
    INTERRUPTED = "kill -KILL $PPID"
    DAMAGED = "test ! -e .build/a.o"

    def builds(self, *scripts: str, in_cache: str = "true") -> tuple[int, bool]:
        """Returns the status of the last build, and whether the earlier products are left."""
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        write(folder, ".build/a.o")
        for script in scripts:
            write(folder, "build", text=script)
            done = subprocess.run([str(RECOVERING), ".build", "sh", "build"], cwd=folder, capture_output=True,
                                  env=os.environ | {"CI_IN_CACHE": in_cache})
        return done.returncode, (folder / ".build/a.o").exists()

    def test_an_interrupted_build_continues(self) -> None:
        self.assertEqual(self.builds(self.INTERRUPTED, "true"), (0, True))

    def test_a_damaged_build_starts_from_scratch_once(self) -> None:
        self.assertEqual(self.builds(self.INTERRUPTED, self.DAMAGED), (0, False))
        self.assertEqual(self.builds(self.INTERRUPTED, "exit 3"), (3, False))

    def test_an_error_in_the_sources_keeps_the_build(self) -> None:
        self.assertEqual(self.builds(self.INTERRUPTED, "echo $PWD/Sources/a.swift:1:2: error: x; false"), (1, True))

    def test_a_failure_without_an_interruption_is_not_retried(self) -> None:
        self.assertEqual(self.builds(self.INTERRUPTED, "true", "false", self.DAMAGED), (1, True))

    def test_a_build_outside_the_cache_is_never_deleted(self) -> None:
        self.assertEqual(self.builds("exit 137", self.DAMAGED, in_cache="false"), (1, True))
