"""A program that embeds a released version of Apus must still compile."""

import unittest
from pathlib import Path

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

    def test_released_declarations_are_unchanged(self):
        current = declarations.of_sources(Path(__file__).resolve().parents[3] / "Sources")
        released = {line for file in declarations.RECORDS.iterdir() for line in file.read_text().splitlines()}
        self.assertIn("Policy.EventKind | case audit", released)
        self.assertEqual(sorted(released - current), [], "keep these, and add the new form beside them")
        self.assertEqual(
            declarations.breaking_additions(released, current), [], "see 'Add an event' in CHANGING.md")

    def test_only_public_declarations_are_listed(self):
        self.assertEqual(read(SAMPLE), {
            "M | enum Colour", "M.Colour | conforms to Sendable", "M.Colour | case red", "M.Colour | get name: String",
            "M.Colour | case mixed(first: Int, second: Int)", "M | protocol Pen",
            "M.Pen | requires func draw() -> Int"})

    def test_new_cases_and_requirements_of_released_types_break(self):
        changed = SAMPLE.replace("case red\n", "case red\n    case blue\n").replace("Pen {", "Pen {\n    func fill()")
        changed = changed.replace("func hidden", "public func hidden").replace("enum Private", "public enum Private")
        self.assertEqual(
            declarations.breaking_additions(read(SAMPLE), read(changed)),
            ["M.Colour | case blue", "M.Pen | requires func fill()"])
