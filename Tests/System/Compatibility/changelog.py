"""Finds the names that the changelog has mentioned since a release. Only those may leave that release's lists."""

import re
from pathlib import Path

CHANGELOG = Path(__file__).resolve().parents[3] / "CHANGELOG.md"


def since(release: str) -> str:
    """The sections of all later releases."""
    later, heading, _ = CHANGELOG.read_text().partition(f"\n## {release} ")
    if not heading:
        raise AssertionError(f"CHANGELOG.md has no section for the release {release}")
    return later


def mentions(text: str, name: str) -> bool:
    """Whether a code span of `text` has `name` as a whole word, and not as a part of a longer path or flag."""
    word = re.compile(rf"(?<![\w-]){re.escape(name)}(?![\w/-])")
    return any(word.search(span) for span in re.findall(r"`([^`\n]+)`", text))
