"""Turns the code blocks of a page into procedures. The help of run_examples.py describes the markup."""

import enum
import re
import shlex
from dataclasses import dataclass
from pathlib import Path

import manual
from manual import Block, Failure

# Any other language is an error, so that a `bash` or untagged block cannot escape the test.
OTHER_LANGUAGES = {"text", "yaml", "json", "python", "swift", "sql", "nginx", "haproxy"}
# The only reasons not to run a block.
EXEMPTIONS = {"installs Apus", "needs systemd", "needs Docker", "needs Kubernetes", "`make embedding` runs it"}


class Mode(enum.Enum):
    """How a block is run. The value is the text of the comment before it."""

    SUCCEEDS = ""
    FAILS = "example: fails"
    OWN_TERMINAL = "example: own terminal"
    DOWNLOADS = "example: downloads"


@dataclass
class Example:
    """One block to run. `expected` is None if the page shows no output for it."""

    location: str
    section: str
    mode: Mode
    commands: str
    expected: str | None = None

    def matches(self, output: str) -> bool:
        if self.expected is None:
            return True
        pattern = "".join(
            r"(?:.*\n)*" if line == "..." else ".*".join(map(re.escape, line.split("..."))) + r"\n"
            for line in self.expected.splitlines()
        )
        return re.fullmatch(pattern, "".join(line.rstrip() + "\n" for line in output.splitlines())) is not None

    def failure(self, problem: str, output: str) -> Failure:
        parts = [f"{self.location}: {problem}", "--- commands", self.commands]
        if self.expected is not None:
            parts += ["--- the page shows", self.expected]
        return Failure("\n".join(part.rstrip() for part in [*parts, "--- output", output]))


def example(block: Block) -> Example | None:
    kind, _, value = block.comment.partition(": ")
    if kind == "file":
        commands = f"printf %s {shlex.quote(block.text)} > {shlex.quote(value)}"
        return Example(block.location, block.section, Mode.SUCCEEDS, commands)
    if block.language in OTHER_LANGUAGES or (kind == "not an example" and value in EXEMPTIONS):
        return None
    if block.language != "sh":
        raise Failure(f"{block.location}: tag the code block with sh or one of {', '.join(sorted(OTHER_LANGUAGES))}")
    if block.comment not in [mode.value for mode in Mode]:
        raise Failure(f"{block.location}: unknown comment '{block.comment}'; see run_examples.py --help")
    return Example(block.location, block.section, Mode(block.comment), block.text)


def procedures(page: Path, last_section: str | None = None) -> list[list[Example]]:
    """The page's procedures, each with the examples of its setup first. Reads up to the end of `last_section`."""
    parts = manual.read(page)
    while last_section and parts and parts[-1].section != last_section:
        parts.pop()
    found: list[list[Example]] = [[]]
    previous: Example | None = None
    for part in parts:
        if not isinstance(part, Block):
            if part.comment.startswith("setup: "):
                setup = procedures(*manual.resolve(page, part.comment.removeprefix("setup: ")))
                if not setup:
                    raise Failure(f"{part.location}: the setup names no section with examples")
                found.append(setup[-1])
        elif part.language == "text" and not part.comment and previous and previous.section == part.section:
            previous.expected, previous = part.text, None
        elif previous := example(part):
            found[-1].append(previous)
    for one in (one for procedure in found for one in procedure):
        if one.mode is Mode.OWN_TERMINAL and one.expected is None:
            raise Failure(f"{one.location}: show the output that tells the reader when to continue")
    return [procedure for procedure in found if procedure]
