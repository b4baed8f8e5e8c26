"""Finds the entrances and roles in the Swift source, so that test_matrix.py can demand a row for each."""

import re

from harness import ROOT

ENUMS = ("QueueRole", "TopicPrefix", "PublishOrigin", "ProtocolVersion")
# The names that no row covers, with the reason.
EXCUSED = {
    "BridgeWatch.swift": "It publishes only a bridge's state, on one topic.",
    "EventTopicPublisher.swift": "It publishes only the broker's events, on reserved topics.",
    "SysTopicPublisher.swift": "It publishes only the broker's statistics, on reserved topics.",
    "RetainedTransfer.swift": "It imports into the retained store. See test_transfer.py.",
    "ApusNode+Publish.swift": "Only a program that embeds Apus can call it.",
}


def cases(enum, source):
    """Relies on swift format: the cases of a top-level enum are indented once, and those of a switch further."""
    declaration = re.search(rf"^(?:\w+ )*enum {enum}\b.*?^}}", source, re.M | re.S)
    body = re.sub(r"//.*", "", declaration[0]) if declaration else ""
    count = 1
    while count:
        body, count = re.subn(r"\([^()]*\)", "", body)
    lists = re.findall(r"^    (?:indirect )?case ((?:.*,\s*\n)*.*)", body, re.M)
    return {f"{enum}.{case.split()[0]}" for names in lists for case in names.split(",")}


def names_in_source():
    """Returns the cases of ENUMS, and the names of the files that construct an `AdminPublish`."""
    names = set()
    for file in (ROOT / "Sources").rglob("*.swift"):
        source = file.read_text()
        if "AdminPublish(" in source:
            names.add(file.name)
        for enum in ENUMS:
            if f"enum {enum}" in source:
                names |= cases(enum, source)
    return names
