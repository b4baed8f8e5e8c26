"""A public declaration of the last release may go only if the changelog mentions it."""

import unittest
from pathlib import Path

import changelog
import declarations

SAMPLE = """
public enum Colour: Sendable {
    case red
    case mixed(
        first: Int, second: Int)
    public var name: String {
        switch self {
        case .red: "red {"
        }
    }
    func hidden() {}
}
public protocol Pen {
    func draw()
        -> Int
}
enum Private {
    case one
}
"""


def read(text):
    return set(declarations.of_file("M", text))


class DeclarationTests(unittest.TestCase):
    maxDiff = None

    def test_released_declarations_exist_or_are_in_the_changelog(self):
        current = declarations.of_sources(Path(__file__).resolve().parents[3] / "Sources")
        [record] = declarations.RECORDS.iterdir()
        released = set(record.read_text().splitlines())
        self.assertIn("Policy.EventKind | case audit", released)
        self.assertEqual(
            declarations.unannounced(released, current, changelog.since(record.stem)), [],
            "keep these, or name them in CHANGELOG.md")

    def test_only_public_declarations_are_listed(self):
        self.assertEqual(read(SAMPLE), {
            "M | enum Colour", "M.Colour | conforms to Sendable", "M.Colour | case red", "M.Colour | get name: String",
            "M.Colour | case mixed(first: Int, second: Int)", "M | protocol Pen",
            "M.Pen | requires func draw() -> Int"})

    def test_a_removed_member_needs_its_own_name(self):
        current = read(SAMPLE.replace("case red\n", "case blue\n"))
        for news in ["", "red is gone", "`Colour` has changed", "`redder` and `--red` are gone"]:
            self.assertEqual(declarations.unannounced(read(SAMPLE), current, news), ["M.Colour | case red"], news)
        self.assertEqual(declarations.unannounced(read(SAMPLE), current, "`Colour.red` is gone"), [])

    def test_the_name_of_a_removed_type_covers_its_members(self):
        current = read(SAMPLE.replace("public protocol", "protocol"))
        self.assertEqual(len(declarations.unannounced(read(SAMPLE), current, "")), 2)
        self.assertEqual(declarations.unannounced(read(SAMPLE), current, "`Pen` is gone"), [])
