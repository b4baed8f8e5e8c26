#!/usr/bin/env python3
"""Writes manual pages from the output of `PROGRAM --experimental-dump-help` on standard input.

There is one page for the program and one for each of its subcommands. Deeper subcommands are sections of that page.
"""

import argparse
import json
import os
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

# A command or an argument, as swift-argument-parser describes it.
Entry = dict[str, Any]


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
    text = "\n\n".join(entry.get(key, "") for key in ("abstract", "discussion"))
    return [line for paragraph in text.split("\n\n") if paragraph.strip() for line in (".PP", escape(paragraph))]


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


def head(name: str, command: Entry, version: str) -> list[str]:
    page = escape(name.replace(" ", "-"))
    date = time.strftime("%Y-%m-%d", time.gmtime(int(os.environ.get("SOURCE_DATE_EPOCH", time.time()))))
    return [
        f'.TH {page.upper()} 1 {date} "Apus {version}" "Apus Manual"', ".nh", ".ad l",
        ".SH NAME", rf"{page} \- {escape(command.get('abstract', name))}",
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
    return [*lines, ".SH SEE ALSO", rf"\fB{escape(program)}\fR(1)"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("version")
    parser.add_argument("directory", type=Path)
    options = parser.parse_args()
    program: Entry = json.load(sys.stdin)["command"]
    name = program["commandName"]
    pages = {name: program_page(program, options.version)}
    for command in subcommands(program):
        pages[f"{name}-{command['commandName']}"] = command_page(name, command, options.version)
    for page, lines in pages.items():
        (options.directory / f"{page}.1").write_text("\n".join(lines) + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()
