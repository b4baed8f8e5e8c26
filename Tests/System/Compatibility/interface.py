"""Checks that the commands, flags, options, routes, JSON fields and metrics of a release still exist."""

import functools
import re
import subprocess

from broker import PATIENCE_SECONDS

# interface.json names the JSON fields of a route with a parameter by an example path.
ROUTES = {"/api/v1/retained/a": "/api/v1/retained/{topic}", "/api/v1/sessions/a": "/api/v1/sessions/{clientID}"}
EXAMPLES = {"/api/v1/retained/a": "/api/v1/retained/state%2F0", "/api/v1/sessions/a": "/api/v1/sessions/device-0"}
# Only a session that expires has this field, and the released data has none. It is checked in openapi.json alone.
OPTIONAL_FIELDS = {"expiresAt"}


class Interface:
    """What one binary offers. `node` runs that binary on the released data."""

    def __init__(self, node):
        self.node = node
        self.openapi = node.json("/api/v1/openapi.json")
        self.metrics = set(re.findall(r"^# TYPE (\S+)", node.get("/metrics"), re.MULTILINE))
        self.run = functools.cache(self.run)

    def missing(self, entries):
        """The entries of interface.json, such as "flag apus serve data", that the binary lacks."""
        return [entry for entry in entries if not getattr(self, f"has_{entry.split()[0]}")(*entry.split()[1:])]

    def run(self, *arguments):
        result = subprocess.run(
            [self.node.binary, *arguments], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        return result.stdout + result.stderr

    def has_command(self, *command):
        # The help of an unknown subcommand is that of its parent, so the usage line must name the command.
        return re.search(rf"^USAGE: {' '.join(command)}\s", self.run("help", *command[1:]), re.MULTILINE)

    def has_flag(self, *words):
        *command, name = words
        flag = f"-{name}" if len(name) == 1 else f"--{name}"
        # The first column of the options, such as "-D, --delete".
        columns = re.findall(r"^  (-[\w-]+(?:, -[\w-]+)*)", self.run(*command[1:], "--help"), re.MULTILINE)
        return self.has_command(*command) and any(flag in column.split(", ") for column in columns)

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

    def has_field(self, path, *keys):
        if keys[-1] in OPTIONAL_FIELDS:
            return self.is_documented(ROUTES.get(path, path), keys)
        value = self.node.json(EXAMPLES.get(path, path))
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
