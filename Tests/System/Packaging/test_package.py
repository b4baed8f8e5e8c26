"""The Debian package, in a fresh Debian root without Swift. The test takes the place of systemd."""

import re
import shlex
import shutil
import signal
import socket
import unittest

from sandbox import DIST, PATIENCE_SECONDS, Container, Network, Root, new_directory, run

# Upstream versions in Ubuntu 24.04. On amd64, its libcurl4t64 and libssl3t64 provide the older names.
UBUNTU_24_04 = {
    "adduser": "3.137", "init-system-helpers": "1.66", "libargon2-1": "0~20190702", "libbz2-1.0": "1.0.8",
    "libc6": "2.39", "libcrypt1": "1:4.4.36", "libcurl4": "8.5.0", "libgcc-s1": "14", "libgflags2.2": "2.2.2",
    "libjemalloc2": "5.3.0", "liblz4-1": "1.9.4", "libsnappy1v5": "1.1.10", "libssl3": "3.0.13", "libstdc++6": "14",
    "liburing2": "2.5", "libyaml-0-2": "0.2.5", "libzstd1": "1.5.5", "zlib1g": "1:1.3",
}


class PackageTest(unittest.TestCase):
    def setUp(self):
        (self.package,) = DIST.glob("apus_*.deb")

    def test_lintian_reports_no_error(self):
        run("lintian", "--allow-root", "--fail-on", "error", self.package)

    def test_ubuntu_has_every_dependency(self):
        for dependency in run("dpkg-deb", "--field", self.package, "Depends").stdout.strip().split(", "):
            name, minimum = re.fullmatch(r"(\S+)(?: \(>= (.+)\))?", dependency).groups("")
            self.assertIn(name, UBUNTU_24_04)
            run("dpkg", "--compare-versions", UBUNTU_24_04[name], "ge", minimum)

    def test_package_has_no_file_below_lib(self):
        self.assertNotIn(" ./lib/", run("dpkg-deb", "--contents", self.package).stdout)

    def test_upgrade_keeps_an_unedited_configuration_without_keys(self):
        self.root, self.network = Root(), Network()
        configuration = "dataDirectory: /var/lib/apus\n"
        # The layout of the package of 0.4.0.
        for name, content in {
            "DEBIAN/control": "Package: apus\nVersion: 0.1\nArchitecture: all\nMaintainer: a\nDescription: old\n",
            "DEBIAN/conffiles": "/etc/apus/apus.yaml\n", "etc/apus/apus.yaml": configuration,
            "lib/systemd/system/apus.service": "",
        }.items():
            path = self.root.path / "old" / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(content)
        shutil.copy(self.package, self.root.path / "apus.deb")
        self.root.shell("dpkg-deb --build /old; dpkg -i /old.deb")
        upgraded = self.root.shell("apt-get update; apt-get install -y --no-install-recommends /apus.deb")
        self.assertIn("sets no admin.apiKeyFile", upgraded.stdout)
        self.assertEqual((self.root.path / "etc/apus/apus.yaml").read_text(), configuration)
        self.start_service().execute("apus", "ctl", "whoami")

    def test_install_reinstall_remove_and_purge(self):
        self.root, self.network = Root(), Network()
        root, etc, data = self.root, self.root.path / "etc/apus", self.root.path / "var/lib/apus"
        shutil.copy(self.package, root.path / "apus.deb")
        installed = root.shell("apt-get update; apt-get install -y --no-install-recommends /apus.deb")
        key = (etc / "admin.key").read_text().strip()
        self.assertIn("/etc/apus/admin.key", installed.stdout)
        self.assertIn("web console on http://", installed.stdout)
        self.assertNotIn(key, installed.stdout + installed.stderr)
        self.assertEqual(root.shell("stat -c '%U %a' /etc/apus/admin.key").stdout, "root 600\n")
        self.assertTrue((root.path / "etc/systemd/system/multi-user.target.wants/apus.service").is_symlink())
        root.shell("apt-get install -y --no-install-recommends mosquitto-clients systemd")
        verified = root.shell("systemd-analyze verify --man=no /usr/lib/systemd/system/apus.service")
        self.assertEqual(verified.stdout + verified.stderr, "")

        node = self.start_service()
        node.execute("mosquitto_pub", "-q", "1", "-t", "b", "-r", "-m", "hello")
        self.assertEqual(node.execute("mosquitto_sub", "-t", "b", "-C", "1", "-W", "30").stdout, "hello\n")
        self.assertEqual(node.execute("stat", "-c", "%U %a", "/var/lib/apus").stdout, "apus 700\n")
        self.assertEqual(node.execute("apus", "ctl", "whoami", check=False).returncode, 4)
        self.assertIn("4", self.unit("RestartPreventExitStatus")[0].split())

        # Enable passwords as the comments in the configuration say.
        node.execute("env", f"APUSCTL_API_KEY={key}", "apus", "ctl", "users", "set", "alice", input="secret\n")
        root.shell("echo secret | apus passwd /etc/apus/passwords bob")
        edited = re.sub(r"(?m)^#(authentication:|  order:|  passwordFile:)", r"\1", (etc / "apus.yaml").read_text())
        (etc / "apus.yaml").write_text(edited)
        for command in self.unit("ExecReload"):
            node.execute(*shlex.split(command.replace("$MAINPID", "1")))
        self.expect_notification("RELOADING=1")
        self.expect_notification("READY=1")
        self.assertNotEqual(node.execute("mosquitto_pub", "-t", "a", "-n", check=False).returncode, 0)
        node.execute("mosquitto_pub", "-u", "bob", "-P", "secret", "-t", "a", "-n")
        self.expect_notification("WATCHDOG=1")
        login = ["-u", "alice", "-P", "secret", "-q", "1"]
        node.execute("mosquitto_sub", *login, "-i", "meter", "-c", "-t", "a", "-E")
        node.execute("mosquitto_pub", *login, "-t", "a", "-m", "kept")

        root.shell("dpkg -i /apus.deb")
        self.assertEqual(node.stop(), 0, node.log)
        root.shell("dpkg --remove apus; dpkg -i /apus.deb")
        self.assertEqual((etc / "apus.yaml").read_text(), edited)
        node = self.start_service()
        received = node.execute("mosquitto_sub", *login, "-i", "meter", "-c", "-t", "unused", "-C", "1", "-W", "30")
        self.assertEqual(received.stdout, "kept\n")
        node.execute("env", f"APUSCTL_API_KEY={key}", "apus", "ctl", "whoami")
        node.stop()

        root.shell("dpkg --purge apus")
        self.assertEqual([path for path in (etc, data, root.path / "usr/bin/apus") if path.exists()], [])

    def unit(self, name):
        return re.findall(rf"(?m)^{name}=(.*)", (self.root.path / "usr/lib/systemd/system/apus.service").read_text())

    def start_service(self):
        sockets = new_directory()
        self.notifications = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(self.notifications.close)
        self.notifications.bind(str(sockets / "notify"))
        self.notifications.settimeout(PATIENCE_SECONDS)
        (sockets / "notify").chmod(0o666)
        state = "var/lib/" + self.unit("StateDirectory")[0]
        node = Container(
            self.root, self.network, self.network.add_host()[0], shlex.split(self.unit("ExecStart")[0]),
            user=f"{self.unit('User')[0]}:{self.unit('Group')[0]}", directory=self.unit("WorkingDirectory")[0],
            environment={"NOTIFY_SOCKET": "/run/test/notify", "WATCHDOG_USEC": "6000000"},
            mounts={"/run/test": sockets, "/" + state: self.root.path / state})
        self.addCleanup(node.stop, signal.SIGKILL)
        node.wait_for("apus", "health")
        self.expect_notification("READY=1")
        return node

    def expect_notification(self, line):
        for _ in range(30):
            if line in self.notifications.recv(4096).decode().splitlines():
                return
        self.fail(f"the node did not send {line}")
