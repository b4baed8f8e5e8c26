"""Lists the public Swift declarations, on which programs that embed a node rely.

    declarations.py SOURCES VERSION     replaces the list in Declarations with VERSION.txt

It reads formatted source text, so that it needs no build of a release. A line is `Module.Type | declaration`.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

import changelog

RECORDS = Path(__file__).resolve().parent / "Declarations"
TYPE = re.compile(r"(?:@\w+ |public |package |final |indirect )*(struct|class|enum|protocol|actor|extension) ([\w.]+)")
# These do not change what a caller may write.
NOISE = re.compile(r"(@inlinable|@inline\(\w+\)|@discardableResult|\bpublic|\bconvenience) ")


def statements(text: str) -> Iterator[tuple[int, str]]:
    """Yields the indentation and the text of each line, joined with the lines that continue its signature."""
    text = re.sub(r'(?s)""".*?"""|"(?:[^"\\\n]|\\.)*"|//[^\n]*', lambda one: '""' * (one[0][0] == '"'), text)
    text = re.sub(r"\n\s*(?=->|throws|async |where |\{\n)", " ", text)
    pending = ""
    for line in filter(str.strip, text.splitlines()):
        pending = f"{pending} {line.strip()}" if pending else line.rstrip()
        is_open = pending.count("(") > pending.count(")") or pending.endswith((",", "=", "->"))
        if not is_open or pending.endswith("{"):
            yield len(pending) - len(pending.lstrip()), pending.strip().replace("( ", "(").replace(" )", ")")
            pending = ""


def signature(text: str) -> str:
    """A declaration without its body."""
    depth = 0
    for index, character in enumerate(text):
        depth += (character == "(") - (character == ")")
        if character == "{" and depth == 0:
            return text[:index].strip()
    return text


def members(text: str, kind: str) -> Iterator[str]:
    """What one statement declares. `kind` is that of the enclosing type if it is public, and else empty."""
    head = NOISE.sub("", signature(text))
    if kind == "protocol" and head != "}":
        yield f"requires {text}"
    elif kind == "enum" and text.startswith(("case ", "indirect case ")):
        yield text
    elif re.search(r"\bpublic ", signature(text)):
        if variable := re.fullmatch(r"(\w+\(set\) )?(static )?(let|var) (\w+: [^=]*[^= ]|.*?)( = .*)?", head):
            restricted, static, keyword, name, value = variable.groups("")
            name += "" if ":" in name else value
            yield f"{static}get {name}"
            if keyword == "var" and not restricted and signature(text) == text:
                yield f"{static}set {name}"
        else:
            yield head.partition(":")[0] if TYPE.match(head) else head


def of_file(module: str, text: str) -> Iterator[str]:
    scopes: list[tuple[int, str, str]] = [(-4, module, "")]
    for indent, statement in statements(text):
        scopes = [scope for scope in scopes if scope[0] < indent]
        outer, path, kind = scopes[-1]
        if indent != outer + 4:
            continue
        yield from (f"{path} | {member}" for member in members(statement, kind))
        if statement.startswith("@_exported"):
            yield f"{path} | {statement}"
        if opened := TYPE.match(statement):
            is_public = "public " in opened[0]
            scopes.append((indent, f"{path}.{opened[2]}", opened[1] * is_public))
            conformances = re.findall(r"(?<![@\w])\w+", signature(statement).partition(":")[2]) * is_public
            yield from (f"{path}.{opened[2]} | conforms to {name}" for name in conformances)


def of_sources(sources: Path) -> set[str]:
    files = sources.rglob("*.swift")
    return {line for file in files for line in of_file(file.relative_to(sources).parts[0], file.read_text())}


def name(line: str) -> str:
    """The name of a declaration. An initializer or a conformance has that of its type."""
    path, _, text = line.partition(" | ")
    named = re.search(r"\b(?:struct|class|enum|protocol|actor|typealias|import|case|func|var|get|set) `?(\w+)", text)
    return named[1] if named else path.rpartition(".")[2]


def unannounced(released: set[str], current: set[str], news: str) -> list[str]:
    """The removed declarations that `news` does not mention. The name of a removed type covers its members."""
    removed = released - current
    announced = {line for line in removed if changelog.mentions(news, name(line))}
    types = {f"{line.partition(' | ')[0]}.{name(line)}" for line in announced if TYPE.match(line.partition(" | ")[2])}
    return sorted(line for line in removed - announced if line.partition(" | ")[0] not in types)


if __name__ == "__main__":
    if len(sys.argv) != 3 or not sys.argv[2]:
        sys.exit(__doc__)
    text = "".join(f"{line}\n" for line in sorted(of_sources(Path(sys.argv[1]))))
    [record] = RECORDS.iterdir()
    record.rename(RECORDS / f"{sys.argv[2]}.txt").write_text(text)
