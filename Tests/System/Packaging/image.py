"""Runs the last stage of the Dockerfile in a Debian root, without a container engine."""

import functools
import json
import platform
import unittest

from sandbox import PACKAGING, REPOSITORY, Container, Root, new_directory, run


class Image:
    """The file system and the settings of the image. .build/stage stands in for the build stage."""

    def __init__(self):
        text = (PACKAGING / "container/Dockerfile").read_text().replace("\\\n", " ")
        self.environment, self.settings = {}, {}
        for line in text[text.rindex("\nFROM "):].splitlines():
            if line and not line.startswith("#"):
                self.apply(*line.split(" ", 1))
        self.user = self.settings["USER"]
        self.entry_point, self.arguments = json.loads(self.settings["ENTRYPOINT"]), json.loads(self.settings["CMD"])
        self.health_check = json.loads(self.settings["HEALTHCHECK"].split(" CMD ")[1])

    def apply(self, instruction, rest):
        if instruction == "FROM":
            suite = rest.removeprefix("debian:").removesuffix("-slim")
            if suite != platform.freedesktop_os_release().get("VERSION_CODENAME"):
                raise unittest.SkipTest(f"the image needs programs that were built on Debian {suite}")
            self.root = Root(suite)
        elif instruction == "RUN":
            self.root.shell(rest)
        elif instruction == "COPY":
            *_, source, target = rest.split()
            inside = self.root.path / target.lstrip("/")
            inside.parent.mkdir(parents=True, exist_ok=True)
            run("cp", "-RT", REPOSITORY / source.removeprefix("/src/"), inside)
        elif instruction == "ENV":
            self.environment.update([rest.split("=", 1)])
        elif instruction in ("USER", "WORKDIR", "VOLUME", "EXPOSE", "HEALTHCHECK", "ENTRYPOINT", "CMD"):
            self.settings[instruction] = rest
        else:
            raise AssertionError(f"image.py does not support the instruction {instruction}")

    def new_volume(self):
        """A volume with the owner and mode of the image's directory, as Docker creates it."""
        volume = new_directory()
        run("cp", "-aT", self.root.path / self.settings["VOLUME"].lstrip("/"), volume)
        return volume

    def start(self, network, host, mounts, environment=None, command=None):
        return Container(
            self.root, network, host, command or self.entry_point + self.arguments, user=self.user,
            environment=self.environment | (environment or {}), directory=self.settings["WORKDIR"], mounts=mounts)


@functools.cache
def built_image():
    return Image()
