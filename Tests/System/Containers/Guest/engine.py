"""Docker, and the images that stand in for those of Docker Hub."""

import contextlib
import json
import socket

from guest import attempt, daemon, printed, shell, wait_for, wait_until


@contextlib.contextmanager
def docker():
    """Runs the engine, which has the image `apus`."""
    with daemon("dockerd"):
        wait_for("docker version")
        if attempt("docker image inspect apus").returncode:
            shell("tar -c -C /test/base . | docker import - debian:bookworm-slim")
            shell(printed("--build-arg"))
        yield


def import_program(image, *command):
    """Makes an image of one of the guest's programs and its libraries."""
    shell(f"tar -ch {command[0]} $(ldd {command[0]} | grep -o '/[^ ]*') | "
          f"docker import --change 'USER 99' --change 'CMD {json.dumps(command)}' - {image}")


def state(container):
    """Asks the engine's API, at a fraction of the cost of `docker inspect`."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect("/run/docker.sock")
        connection.sendall(f"GET /containers/{container}/json HTTP/1.0\r\n\r\n".encode())
        with connection.makefile("rb") as response:
            return json.loads(response.read().partition(b"\r\n\r\n")[2])["State"]


def wait_until_healthy(container):
    def is_healthy():
        now = state(container)
        assert now["Running"], now
        return now["Health"]["Status"] == "healthy"

    wait_until(is_healthy, f"Docker reports {container} as healthy")
