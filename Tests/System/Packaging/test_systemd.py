"""One package, installed on each supported Debian release while that release's systemd runs."""

import shutil
import unittest

from sandbox import DIST, Root
from systemd_host import SystemdHost

TLS = "-h localhost -p 443 --cafile /etc/apus/server.crt"
CONFIGURE_TLS = """
cd /etc/apus
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -keyout server.key \
    -out server.crt
chown apus server.key
cat >apus.yaml <<END
dataDirectory: /var/lib/apus
admin: {apiKeyFile: /etc/apus/api-keys}
listeners:
  http: 127.0.0.1:8091
  tls: {address: "127.0.0.1:443", certificates: [/etc/apus/server.crt], keys: [/etc/apus/server.key], compact: true}
END
systemctl restart apus
"""


class SystemdTest(unittest.TestCase):
    def test_service_on_debian_12(self):
        self.check("bookworm")

    def test_service_on_debian_13(self):
        self.check("trixie")

    def check(self, suite):
        root = Root(suite)
        shutil.copy(*DIST.glob("apus_*.deb"), root.path / "apus.deb")
        # The booted host has no network, so apt fetches the dependencies first.
        root.shell("apt-get update; apt-get install -y --no-install-recommends /apus.deb systemd mosquitto-clients "
                   "openssl; dpkg --purge apus")
        host = SystemdHost(root)
        self.addCleanup(host.power_off)
        host.wait_for_boot()

        def show(name):
            return host.shell(f"systemctl show --value --property {name} apus").stdout.strip()

        host.shell("dpkg -i /apus.deb")
        self.assertEqual(show("SubState"), "running", host.shell("journalctl -u apus").stdout)
        self.assertRegex(host.shell(f"cat /proc/{show('MainPID')}/status").stdout, r"NoNewPrivs:\t1\nSeccomp:\t2")
        host.shell("apus ctl cluster status; apus-perf run /usr/share/doc/apus/examples/scenarios/smoke.yaml")
        host.shell("mosquitto_sub -i meter -c -q 1 -t a -E; mosquitto_pub -q 1 -t a -m kept")
        host.shell("systemctl reload apus; apus ctl backup create /backup; apus backup verify /backup")

        host.shell(f"kill -KILL {show('MainPID')}")
        host.wait_for("systemctl show apus | grep -x NRestarts=1 && systemctl is-active apus")
        # The watchdog replaces a node that hangs.
        host.shell(f"kill -STOP {show('MainPID')}")
        host.wait_for("systemctl show apus | grep -x NRestarts=2 && systemctl is-active apus")

        host.shell(CONFIGURE_TLS)
        before = show("MainPID")
        host.shell("dpkg -i /apus.deb")
        self.assertNotEqual(show("MainPID"), before)
        self.assertEqual(host.shell(f"mosquitto_sub {TLS} -i meter -c -q 1 -t a -C 1 -W 30").stdout, "kept\n")

        host.shell("echo 'unknown: 1' >>/etc/apus/apus.yaml")
        self.assertNotEqual(host.shell("systemctl reload apus", check=False).returncode, 0)
        host.shell("apus health; systemctl stop apus")
        self.assertEqual(show("Result"), "success")
        self.assertNotEqual(host.shell("systemctl start apus", check=False).returncode, 0)
        self.assertEqual(show("SubState"), "failed")
