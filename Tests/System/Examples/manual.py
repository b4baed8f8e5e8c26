"""Reads the Markdown pages of the repository: their headings, links, comments and code blocks."""

import re
from dataclasses import dataclass
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[3]
FENCE = re.compile(r"( *)```(.*)")
HEADING = re.compile(r"#+ (.*)")
COMMENT = re.compile(r"<!-- *(.*?) *-->")
LINK = re.compile(r"\]\(([^)\s]+)")
CODE_SPAN = re.compile(r"`[^`]*`")


class Failure(Exception):
    """A page has wrong markup, or an example does not behave as its page says."""


@dataclass
class Line:
    """A line outside code blocks. `section` is the anchor of the last heading."""

    location: str
    section: str
    text: str

    @property
    def comment(self) -> str:
        found = COMMENT.fullmatch(self.text.strip())
        return found[1] if found else ""

    @property
    def links(self) -> list[str]:
        return [link for link in LINK.findall(CODE_SPAN.sub("", self.text)) if "://" not in link]


@dataclass
class Block:
    """A fenced code block without its indentation. `comment` is the HTML comment on the line before it."""

    location: str
    section: str
    text: str
    language: str
    comment: str


def anchor(heading: str, taken: set[str]) -> str:
    """The anchor that GitHub gives a heading."""
    name = re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
    candidates = [name, *(f"{name}-{number}" for number in range(1, len(taken) + 1))]
    return next(candidate for candidate in candidates if candidate not in taken)


def read(page: Path) -> list[Line | Block]:
    parts: list[Line | Block] = []
    section, comment = "", ""
    lines = enumerate(page.read_text().splitlines(), start=1)
    for number, line in lines:
        location = f"{page}:{number}".removeprefix(f"{REPOSITORY}/")
        if fence := FENCE.fullmatch(line):
            body = ""
            for _, inner in lines:
                if inner.strip() == "```":
                    break
                body += inner.removeprefix(fence[1]) + "\n"
            else:
                raise Failure(f"{location}: the code block is not closed")
            parts.append(Block(location, section, body, fence[2].strip(), comment))
            comment = ""
            continue
        if heading := HEADING.fullmatch(line):
            section = anchor(heading[1], {part.section for part in parts})
        parts.append(Line(location, section, line))
        comment = parts[-1].comment
    return parts


def resolve(page: Path, link: str) -> tuple[Path, str]:
    """The file and the anchor that a link on the page leads to."""
    path, _, section = link.partition("#")
    return (page.parent / path).resolve() if path else page, section


def user_pages() -> list[Path]:
    """The README, the manual without the pages for contributors, and the pages of `apus-perf`."""
    pages = sorted([*(REPOSITORY / "Docs").rglob("*.md"), *(REPOSITORY / "Perf").glob("*.md")])
    return [REPOSITORY / "README.md", *(page for page in pages if page.parent.name != "Internals")]
