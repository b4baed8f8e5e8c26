import unittest

from swift_targets import PERF_TARGETS, ROOT, needed, test_targets


class SwiftTargetsTests(unittest.TestCase):
    def chosen(self, pattern: str) -> list[str]:
        return needed(ROOT, test_targets(ROOT), pattern)

    def test_every_folder_with_swift_tests_is_a_known_target(self) -> None:
        folders = {file.relative_to(ROOT).parts[1] for file in (ROOT / "Tests").rglob("*Tests.swift")}
        self.assertLessEqual(folders | set(PERF_TARGETS), set(test_targets(ROOT)))

    def test_a_filter_chooses_only_the_targets_that_it_names(self) -> None:
        self.assertEqual(self.chosen("InboxTests"), ["InboxTests"])
        self.assertEqual(self.chosen("MembershipRules/transferWins"), ["RaftTests"])
        self.assertEqual(self.chosen("RaftTests.MembershipRules|HandoverCopiesTests"), ["RaftTests", "BrokerTests"])

    def test_a_target_brings_the_programs_and_fuzzers_of_its_matching_tests(self) -> None:
        self.assertEqual(self.chosen("apusTests"), ["apusTests", "apus"])
        self.assertEqual(self.chosen("WebSocketTests.FuzzSliceTests"), ["WebSocketTests", "fuzz"])

    def test_a_filter_that_is_not_understood_chooses_everything(self) -> None:
        self.assertLessEqual(set(test_targets(ROOT)), set(self.chosen("^(?!Inbox)")))
