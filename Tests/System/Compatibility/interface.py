"""Checks that the interface of the last release still exists, and lists the interface of a new one.

The file in Interfaces lists the release's commands, flags, options, routes, statuses, JSON fields and metrics, and the
targets and variables of its Makefile that build, run or install it. An entry may go if the changelog mentions it.
"""

import functools
import os
import re
import subprocess
from pathlib import Path

import changelog
from broker import PATIENCE_SECONDS, harness

REPOSITORY = Path(__file__).resolve().parents[3]
# The lists name the JSON fields of a route with a parameter by an example path.
ROUTES = {"/api/v1/retained/a": "/api/v1/retained/{topic}", "/api/v1/sessions/a": "/api/v1/sessions/{clientID}"}
EXAMPLES = {
    "/api/v1/retained/a": "/api/v1/retained/state%2F0",
    "/api/v1/sessions/a": "/api/v1/sessions/device-0",
    "/api/v1/why?client=a&topic=a": "/api/v1/why?client=device-0&topic=down%2F0%2Fset",
}
# Only a session that expires has this field, and the released data has none. It is checked in openapi.json alone.
OPTIONAL_FIELDS = {"expiresAt"}
METHODS = {"get", "put", "post", "patch", "delete"}
# The caller's variables must configure neither apus nor make.
ENVIRONMENT = {"PATH": os.environ["PATH"], "LC_ALL": "C"}


@functools.cache
def output(*command):
    result = subprocess.run(command, capture_output=True, text=True, env=ENVIRONMENT, timeout=PATIENCE_SECONDS)
    return result.stdout + result.stderr


def make_database():
    """The rules and variables that make has read. `--question` runs no recipe."""
    return output("make", "-C", REPOSITORY, "--print-data-base", "--question", "help")


def make_targets():
    """The targets that have a recipe. A name that is only declared phony does nothing."""
    return set(re.findall(r"^([a-z-]+):.*\n(?:#.*\n)*\t", make_database(), re.MULTILINE))


def product_targets():
    """The help line of each target that does more than test or measure, by its name."""
    packaging = (REPOSITORY / "Tests/targets.mk").read_text().split("##@ ")[1]
    assert packaging.startswith("Building and packaging"), "the sections of Tests/targets.mk have changed"
    lines = re.findall(r"^([a-z-]+):.*## (.*)", (REPOSITORY / "Makefile").read_text() + packaging, re.MULTILINE)
    return {name: text for name, text in lines if not re.search(r"test|check|bench|lint|^ci$", name)}


def field_paths(value):
    """The key paths of a JSON value. The first item of an array stands for all."""
    value = value[0] if isinstance(value, list) and value else value
    for key, inner in value.items() if isinstance(value, dict) else []:
        yield key
        yield from (f"{key} {path}" for path in field_paths(inner))


def flag_text(name):
    return f"-{name}" if len(name) == 1 else f"--{name}"


def is_announced(entry, news):
    """Whether `news` mentions the name of an entry. A status needs both its route and its code."""
    kind, *words = entry.split()
    names = {"flag": [flag_text(words[-1])], "status": words[-2:]}.get(kind, words[-1:])
    return all(changelog.mentions(news, name) for name in names)


class Interface:
    """What one binary offers. `node` runs that binary on the released data."""

    def __init__(self, node, *peers):
        self.node = node
        self.openapi = node.json("/api/v1/openapi.json")
        # Only the owner of a sink has its metrics.
        pages = "".join(one.get("/metrics") for one in (node, *peers))
        self.metrics = set(re.findall(r"^# TYPE (\S+)", pages, re.MULTILINE))
        self.response = functools.cache(lambda path: node.json(EXAMPLES.get(path, path)))

    def missing(self, entries):
        """The entries of a list, such as "flag apus serve data", that the binary lacks."""
        return [entry for entry in entries if not getattr(self, f"has_{entry.split()[0]}")(*entry.split()[1:])]

    def run(self, *arguments):
        return output(harness.BINARY, *arguments)

    def entries(self, earlier):
        """Everything that the binary offers. Fields are read from the paths that the `earlier` entries name."""
        paths = {entry.split()[1] for entry in earlier if entry.startswith("field ")}
        settings = self.response("/api/v1/tenants/plant")["effectiveSettings"]
        leaves = {name for name in self.options if not any(other.startswith(name + ".") for other in self.options)}
        helped = re.findall(r"\b([A-Z_]+)=", " ".join(product_targets().values()))
        return sorted({
            *(set(earlier) - set(self.missing(earlier))),
            *self.commands("apus"),
            *(f"option {name.removeprefix('listeners.tcp.')}" for name in leaves | settings.keys()),
            *(f"route {method} {path}" for path, item in self.openapi["paths"].items() for method in METHODS & {*item}),
            *(f"field {path} {keys}" for path in paths for keys in field_paths(self.response(path))),
            *(f"status {method} {path} {code}" for path, item in self.openapi["paths"].items()
              for method in METHODS & {*item} for code in item[method]["responses"]),
            *(f"metric {name}" for name in self.metrics),
            *(f"target {name}" for name in product_targets()),
            *(f"variable {name}" for name in helped),
        })

    def commands(self, *command):
        """The entries of a command's flags and of its subcommands."""
        yield from (f"flag {' '.join(command)} {flag.lstrip('-')}" for flag in self.flags(*command))
        subcommands = self.run(*command[1:], "--help").partition("SUBCOMMANDS:")[2]
        for name in re.findall(r"^  ([a-z][a-z-]*)", subcommands, re.MULTILINE):
            yield f"command {' '.join(command)} {name}"
            yield from self.commands(*command, name)

    def flags(self, *command):
        # The first column of the options, such as "-D, --delete" or "--online/--offline".
        columns = re.findall(r"^  (-[\w-]+(?:(?:, |/)-[\w-]+)*)", self.run(*command[1:], "--help"), re.MULTILINE)
        return {flag for column in columns for flag in re.split(", |/", column)}

    def has_target(self, name):
        return name in make_targets()

    def has_variable(self, name):
        return f"$({name})" in make_database()

    def has_command(self, *command):
        # The help of an unknown subcommand is that of its parent, so the usage line must name the command.
        return re.search(rf"^USAGE: {' '.join(command)}\s", self.run("help", *command[1:]), re.MULTILINE)

    def has_flag(self, *words):
        *command, name = words
        return self.has_command(*command) and flag_text(name) in self.flags(*command)

    def has_option(self, name):
        if name[0].isupper():
            # --print-config omits tenant settings that have their default. A known setting
            # either accepts the value and is printed, or is reported with its valid values.
            output = self.run("serve", "--print-config", "--set", f"tenantDefaults.{name}=?")
            return f"\n  {name}: " in output or f"{name}: '?' is not allowed" in output
        return name in self.options or f"listeners.tcp.{name}" in self.options

    @functools.cached_property
    def options(self):
        """The dotted names of the keys that --print-config prints."""
        names, path = set(), []
        for indent, key in re.findall(r"^( *)(\w+):", self.run("serve", "--print-config"), re.MULTILINE):
            path[len(indent) // 2 :] = [key]
            names.add(".".join(path))
        return names

    def has_metric(self, name):
        return name in self.metrics

    def has_route(self, method, path):
        return method in self.openapi["paths"].get(path, {})

    def has_status(self, method, path, code):
        return self.has_route(method, path) and code in self.openapi["paths"][path][method]["responses"]

    def has_field(self, path, *keys):
        if keys[-1] in OPTIONAL_FIELDS:
            return self.is_documented(ROUTES.get(path, path), keys)
        value = self.response(path)
        for key in keys:
            value = value[0] if isinstance(value, list) and value else value
            if key not in value:
                return False
            value = value[key]
        return True

    def is_documented(self, route, keys):
        response = self.resolve(self.openapi["paths"][route]["get"]["responses"]["200"])
        schema = response["content"]["application/json"]["schema"]
        for key in keys:
            schema = self.properties(schema).get(key)
            if schema is None:
                return False
        return True

    def properties(self, schema):
        """The properties of an object, or of the items of an array."""
        schema = self.resolve(schema)
        result = dict(schema.get("properties", {}))
        for part in schema.get("allOf", []) + ([schema["items"]] if "items" in schema else []):
            result |= self.properties(part)
        return result

    def resolve(self, value):
        if "$ref" not in value:
            return value
        return functools.reduce(dict.__getitem__, value["$ref"].split("/")[1:], self.openapi)
