"""A Debian root whose process 1 is its real systemd, in namespaces and a control group of its own."""

import os
import signal
import subprocess

from sandbox import PATH, PATIENCE_SECONDS, new_directory, run, wait_until

# systemd must not configure the machine that runs the test, so the kernel's settings are read-only.
BOOT = """
mount --bind "$1" "$1"
cd "$1"
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 run run
cp -a dev run/dev
mount --bind run/dev dev
pivot_root . mnt
umount --lazy /mnt
exec setpriv --bounding-set -sys_module,-sys_time,-sys_boot,-sys_rawio,-syslog,-audit_control /lib/systemd/systemd
"""


class SystemdHost:
    def __init__(self, root):
        groups = new_directory()
        run("mount", "-t", "cgroup2", "cgroup2", groups)
        with open("/proc/self/cgroup") as lines:
            own = next(line[4:].strip() for line in lines if line.startswith("0::"))
        self.group = groups / own / f"apus-test-{os.getpid()}"
        self.group.mkdir()
        self.process = subprocess.Popen(
            ["sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', self.group,
             "unshare", "--mount", "--pid", "--net", "--uts", "--ipc", "--cgroup", "--kill-child",
             "sh", "-ec", BOOT, "boot", root.path],
            env={"PATH": PATH, "container": "other"}, stdin=subprocess.DEVNULL, start_new_session=True)

    def wait_for_boot(self):
        wait_until(lambda: (self.group / "init.scope").exists(), "systemd starts")
        self.wait_for("systemctl is-active multi-user.target")

    def first_process(self):
        return int(run("pgrep", "--parent", self.process.pid).stdout)

    def shell(self, script, **options):
        return run("nsenter", "--all", f"--target={self.first_process()}", "sh", "-ec", script, env={"PATH": PATH},
                   **options)

    def wait_for(self, script):
        wait_until(lambda: self.shell(script, check=False).returncode == 0, f"'{script}' succeeds",
                   lambda: self.shell("journalctl --lines 40", check=False).stdout)

    def power_off(self):
        if self.process.poll() is None:
            os.kill(self.first_process(), signal.SIGKILL)
        self.process.wait(PATIENCE_SECONDS)
        for folder, _, _ in os.walk(self.group, topdown=False):
            os.rmdir(folder)
