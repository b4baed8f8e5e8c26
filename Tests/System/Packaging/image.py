"""The root file system of the pods in test_chart.py, whose scenarios would take too long under an emulated kubelet.

`make container-test` tests the image itself.
"""

import functools
import platform
import unittest

from sandbox import PACKAGING, REPOSITORY, Container, Root, run


class Image:
    """The file system and the settings of the image. .build/stage stands in for the build stage."""

    def __init__(self):
        text = (PACKAGING / "container/Dockerfile").read_text().replace("\\\n", " ")
        self.environment, self.settings = {}, {}
        for line in text[text.rindex("\nFROM "):].splitlines():
            if line and not line.startswith("#"):
                self.apply(*line.split(" ", 1))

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

    def start(self, network, host, mounts, environment, command):
        return Container(
            self.root, network, host, command, user=self.settings["USER"],
            environment=self.environment | environment, directory=self.settings["WORKDIR"], mounts=mounts)


@functools.cache
def built_image():
    return Image()
