"""Checks the links and the markup of the manual. It needs no build."""

import functools
import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

import examples
import manual
from manual import REPOSITORY

MANUAL_PATH = re.compile(r"\b(?:Docs|Perf)/[\w/-]+\.(?:md|png|svg)(?:#[\w-]+)?")
# These tests name pages that do not exist, as bad examples.
INVENTED_PATHS = {"Tests/Tidy/RuleTests.swift"}


@functools.cache
def sections(page):
    return {part.section for part in manual.read(page)}


def exists(target, section):
    return target.exists() and (not section or section in sections(target))


def links(page):
    return [(part.location, link) for part in manual.read(page) if isinstance(part, manual.Line) for link in part.links]


def broken_links(pages):
    return [f"{at}: {link}" for page in pages for at, link in links(page) if not exists(*manual.resolve(page, link))]


def source_files():
    folders = [".ci", "CShims", "Docs", "Packaging", "Perf", "Sources", "Tests"]
    paths = [*REPOSITORY.glob("*"), *(path for folder in folders for path in (REPOSITORY / folder).rglob("*"))]
    return [path for path in paths if path.is_file() and "__pycache__" not in path.parts]


class ManualTests(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()

    def page(self, text):
        (self.folder / "page.md").write_text(text)
        return self.folder / "page.md"

    def test_no_page_has_a_broken_link(self):
        self.assertEqual(broken_links(path for path in source_files() if path.suffix == ".md"), [])

    def test_installed_pages_link_only_to_installed_files(self):
        subprocess.run([REPOSITORY / "Packaging/copy-manual.sh", self.folder], check=True)
        self.assertTrue((self.folder / "Docs/README.md").exists())
        self.assertFalse((self.folder / "Docs/Internals").exists())
        self.assertEqual(broken_links(self.folder.rglob("*.md")), [])

    def test_sources_and_packaging_name_only_pages_that_exist(self):
        missing = [
            f"{file}: {path}"
            for file in source_files() if str(file.relative_to(REPOSITORY)) not in INVENTED_PATHS
            for path in MANUAL_PATH.findall(file.read_text(errors="replace"))
            if not exists(*manual.resolve(REPOSITORY / "README.md", path))]
        self.assertEqual(missing, [])

    def test_the_index_lists_every_page(self):
        index = REPOSITORY / "Docs/README.md"
        listed = {manual.resolve(index, link)[0] for _, link in links(index)}
        self.assertEqual([page for page in manual.user_pages() if page not in listed and page.name != index.name], [])

    def test_pages_agree_on_file_names_and_on_the_way_to_add_users(self):
        for page in manual.user_pages():
            self.assertEqual(re.findall(r"apus\.yml|/etc/apus/keys|order: \[password\]", page.read_text()), [], page)

    def test_every_page_has_valid_markup_for_its_examples(self):
        for page in manual.user_pages():
            examples.procedures(page)

    def test_make_announces_only_a_first_build_and_with_the_time_that_the_pages_give(self):
        def notice(prebuilt=""):
            command = ["make", "-f", REPOSITORY / "Makefile", "-I", REPOSITORY, "_first-build-notice"]
            environment = {"PATH": os.environ["PATH"], "PREBUILT": prebuilt}
            return subprocess.check_output(command, cwd=self.folder, env=environment, text=True)

        (sentence,) = re.findall(r"The first build takes [^.]+", notice())
        for name in ["README.md", "Docs/Start/INSTALL.md"]:
            self.assertIn(sentence, (REPOSITORY / name).read_text())
        self.assertEqual(notice(prebuilt="programs"), "")
        (self.folder / ".build/release").mkdir(parents=True)
        (self.folder / ".build/release/apus").touch()
        self.assertEqual(notice(), "")

    def test_a_missing_file_or_heading_is_a_broken_link(self):
        page = self.page("# `$SYS` topics\n```sh\n# code\n```\n[a](#sys-topics) [b](page.md#code) [c](x.md) `[d](e)`")
        self.assertEqual(broken_links([page]), [f"{page}:5: page.md#code", f"{page}:5: x.md"])

    def test_a_setup_repeats_the_examples_up_to_its_section(self):
        page = self.page("# A\n```sh\na\n```\n# B\n```sh\nb\n```\n# C\n<!-- setup: #a -->\n\n```sh\nc\n```")
        commands = ["".join(one.commands for one in procedure) for procedure in examples.procedures(page)]
        self.assertEqual(commands, ["a\nb\n", "a\nc\n"])

    def test_a_text_block_that_is_a_file_is_saved_and_is_no_output(self):
        (procedure,) = examples.procedures(self.page("```sh\na\n```\n<!-- file: b -->\n```text\nc\n```"))
        self.assertEqual([one.expected for one in procedure], [None, None])

    def test_a_block_cannot_escape_being_run(self):
        for start in ["```bash", "```", "<!-- not an example: slow -->\n```sh", "<!-- setup: #none -->\n\n```sh"]:
            with self.subTest(start), self.assertRaises(manual.Failure):
                examples.procedures(self.page(f"{start}\ntrue\n```"))
