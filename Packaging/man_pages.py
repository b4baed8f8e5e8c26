#!/usr/bin/env python3
"""Writes manual pages from the output of `PROGRAM --experimental-dump-help` on standard input.

There is one page for the program and one for each of its subcommands. Deeper subcommands are sections of that page.
With --configuration, the input is the Markdown reference of the options, and the page is apus.yaml(5).
"""

import argparse
import json
import os
import re
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

# A command or an argument, as Sources/CommandLines/Help/HelpDocument.swift describes it.
Entry = dict[str, Any]
# A part of a command's discussion such as "SIGNALS:", followed by indented lines with two columns.
SECTION = re.compile(r"^([A-Z ]+):\n((?:  .*\n?)+)", re.MULTILINE)


def escape(text: str) -> str:
    """Returns one line of roff that shows the text literally."""
    line = " ".join(text.split()).replace("\\", r"\e").replace("-", r"\-").replace("'", r"\(aq")
    return r"\&" + line if line.startswith(".") else line


def subcommands(command: Entry) -> list[Entry]:
    return [c for c in command.get("subcommands", []) if c.get("shouldDisplay", True) and c["commandName"] != "help"]


def arguments(command: Entry) -> list[Entry]:
    return [argument for argument in command.get("arguments", []) if argument["shouldDisplay"]]


def leaves(command: Entry, name: str) -> Iterator[tuple[str, Entry]]:
    """The commands that can be run, with their full names."""
    if not subcommands(command):
        yield name, command
    for child in subcommands(command):
        yield from leaves(child, f"{name} {child['commandName']}")


def label(argument: Entry) -> str:
    value = rf"\fI{escape(argument.get('valueName', 'value').upper())}\fR"
    if argument["kind"] == "positional":
        return value + ("..." if argument["isRepeating"] else "")
    names = [("--" if name["kind"] == "long" else "-") + name["name"] for name in argument["names"]]
    text = ", ".join(rf"\fB{escape(name)}\fR" for name in names)
    return text if argument["kind"] == "flag" else f"{text} {value}"


def synopsis(name: str, command: Entry) -> str:
    words = [rf"\fB{escape(name)}\fR"]
    if subcommands(command):
        words.append(r"\fICOMMAND\fR")
    words.append(r"[\fIOPTIONS\fR]")
    for argument in arguments(command):
        if not argument["isOptional"]:
            words.append(label(argument))
        elif argument["kind"] == "positional":
            words.append(f"[{label(argument)}]")
    return " ".join(words)


def description(entry: Entry) -> list[str]:
    text = "\n\n".join(SECTION.sub("", entry.get(key, "")) for key in ("abstract", "discussion"))
    return [line for paragraph in text.split("\n\n") if paragraph.strip() for line in (".PP", escape(paragraph))]


def sections(command: Entry) -> list[str]:
    lines = []
    for heading, rows in SECTION.findall(command.get("discussion", "")):
        lines.append(f".SH {heading}")
        for row in rows.splitlines():
            term, _, meaning = row.strip().partition("  ")
            lines += [".TP", rf"\fB{escape(term)}\fR", escape(meaning)]
    return lines


def argument_list(listed: list[Entry]) -> list[str]:
    lines = []
    for argument in listed:
        text = f"{argument.get('abstract', '')} {argument.get('discussion', '')}"
        if values := argument.get("allValueStrings") or argument.get("allValues"):
            text += f" One of: {', '.join(values)}."
        if argument["kind"] != "flag" and argument.get("defaultValue"):
            text += f" Default: {argument['defaultValue']}."
        lines += [".TP", label(argument), escape(text) or r"\&"]
    return lines


def title(name: str, section: int, abstract: str, version: str) -> list[str]:
    page = escape(name.replace(" ", "-"))
    date = time.strftime("%Y-%m-%d", time.gmtime(int(os.environ.get("SOURCE_DATE_EPOCH", time.time()))))
    return [
        f'.TH {page.upper()} {section} {date} "Apus {version}" "Apus Manual"', ".nh", ".ad l",
        ".SH NAME", rf"{page} \- {escape(abstract)}",
    ]


def head(name: str, command: Entry, version: str) -> list[str]:
    return [
        *title(name, 1, command.get("abstract", name), version),
        ".SH SYNOPSIS", synopsis(name, command),
        ".SH DESCRIPTION", *description(command),
    ]


def program_page(program: Entry, version: str) -> list[str]:
    name = program["commandName"]
    lines = [*head(name, program, version), ".SH COMMANDS"]
    for command in subcommands(program):
        page = escape(f"{name}-{command['commandName']}")
        lines += [".TP", rf"\fB{page}\fR(1)", escape(command.get("abstract", ""))]
    lines += [".SH OPTIONS", *argument_list(arguments(program))]
    return [*lines, ".SH SEE ALSO", r"The full manual is installed in \fIshare/doc/apus\fR, usually below \fI/usr\fR."]


def command_page(program: str, command: Entry, version: str) -> list[str]:
    name = f"{program} {command['commandName']}"
    runnable = list(leaves(command, name))
    common = [a for a in arguments(runnable[0][1]) if all(a in arguments(leaf) for _, leaf in runnable)]
    lines = [*head(name, command, version), ".SH OPTIONS", *argument_list(common)]
    if subcommands(command):
        lines.append(".SH COMMANDS")
        for leaf_name, leaf in runnable:
            lines += [f'.SS "{escape(leaf_name)}"', synopsis(leaf_name, leaf), *description(leaf)]
            lines += argument_list([argument for argument in arguments(leaf) if argument not in common])
    return [*lines, *sections(command), ".SH SEE ALSO", rf"\fB{escape(program)}\fR(1), \fBapus.yaml\fR(5)"]


def inline(markdown: str) -> str:
    """One line of roff, with code in bold and links reduced to their text."""
    return re.sub(r"`([^`]*)`", r"\\fB\1\\fR", escape(re.sub(r"\[([^]]+)\]\([^)]+\)", r"\1", markdown)))


def table(block: str) -> list[str]:
    """One item for each row. The first column is its name, and the last its description."""
    headings, _, *rows = [[cell.strip() for cell in line[1:-1].split(" | ")] for line in block.splitlines()]
    lines = []
    for row in rows:
        facts = [f"{heading}: {cell}." for heading, cell in zip(headings[1:-1], row[1:-1], strict=True) if cell]
        lines += [".TP", inline(row[0]), inline(row[-1]), ".br", inline(" ".join(facts))]
    return lines


def configuration_page(markdown: str, version: str) -> list[str]:
    lines = title("apus.yaml", 5, "The configuration of an Apus node.", version)
    for block in re.findall(r"^```.*?^```$|(?:^[^\n]+\n)+", markdown, re.MULTILINE | re.DOTALL):
        if block.startswith("```"):
            code = [r"\&" + line.replace("\\", r"\e").replace("-", r"\-") for line in block.splitlines()[1:-1]]
            lines += [".IP", ".nf", *code, ".fi"]
        elif block.startswith("#"):
            lines.append(".SH " + (escape(block.lstrip("#").upper()) if block.startswith("##") else "DESCRIPTION"))
        elif block.startswith("|"):
            lines += table(block)
        elif not block.startswith("<!--"):
            lines += [".PP", inline(block)]
    return [*lines, ".SH SEE ALSO", r"\fBapus\-serve\fR(1), \fBapus\-check\fR(1)"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("version")
    parser.add_argument("directory", type=Path)
    parser.add_argument("--configuration", action="store_true")
    options = parser.parse_args()
    if options.configuration:
        lines = configuration_page(sys.stdin.buffer.read().decode(), options.version)
        (options.directory / "apus.yaml.5").write_text("\n".join(lines) + "\n", encoding="utf-8")
        return
    program: Entry = json.load(sys.stdin)["command"]
    name = program["commandName"]
    pages = {name: program_page(program, options.version)}
    for command in subcommands(program):
        pages[f"{name}-{command['commandName']}"] = command_page(name, command, options.version)
    for page, lines in pages.items():
        (options.directory / f"{page}.1").write_text("\n".join(lines) + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()
