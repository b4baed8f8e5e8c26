"""A real Kubernetes control plane, in a network namespace that has only loopback, so its ports are always free.

No scheduler or kubelet runs. Pods never start, and the tests set their status.
"""

import contextlib
import json
import os
import secrets
import signal
import subprocess

from sandbox import new_directory, run, wait_until

PROGRAMS = ["helm", "kubectl", "etcd", "kube-apiserver", "kube-controller-manager"]
CONTROLLERS = (
    "statefulset,deployment,replicaset,job,disruption,serviceaccount,horizontalpodautoscaling,garbagecollector")
ETCD, SERVER = "http://127.0.0.1:2379", "https://127.0.0.1:6443"


class ControlPlane(contextlib.ExitStack):
    """`close` ends all that `start` has started."""

    def start(self):
        self.directory = new_directory()
        self.network = f"kubernetes-{self.directory.name}"
        # The caller's own Kubernetes configuration must not apply.
        self.options = {"cwd": self.directory, "env": {
            "PATH": os.environ["PATH"], "HOME": str(self.directory), "KUBECONFIG": str(self.directory / "kubeconfig")}}
        run("ip", "netns", "add", self.network)
        self.callback(run, "ip", "netns", "delete", self.network)
        self.run("ip", "link", "set", "lo", "up")
        self.write_credentials()
        self.spawn("etcd", "--data-dir=etcd", f"--listen-client-urls={ETCD}", f"--advertise-client-urls={ETCD}")
        self.spawn(
            "kube-apiserver", f"--etcd-servers={ETCD}", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none", "--cert-dir=certs", "--token-auth-file=tokens.csv",
            "--authorization-mode=RBAC", "--service-account-key-file=accounts.key",
            "--service-account-signing-key-file=accounts.key", f"--service-account-issuer={SERVER}",
            "--service-cluster-ip-range=10.96.0.0/16")
        wait_until(lambda: self.run("kubectl", "get", "--raw", "/readyz", check=False).returncode == 0,
                   "the API server is ready", (self.directory / "kube-apiserver.log").read_text)
        self.controllers = self.spawn("kube-controller-manager", "--kubeconfig=kubeconfig", "--secure-port=0",
                                      "--leader-elect=false", f"--controllers={CONTROLLERS}")

    def write_credentials(self):
        token = secrets.token_hex(16)
        self.run("openssl", "genrsa", "-out", "accounts.key", "2048")
        (self.directory / "tokens.csv").write_text(f"{token},admin,1,system:masters\n")
        (self.directory / "kubeconfig").touch(0o600)
        (self.directory / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "t",
            "users": [{"name": "t", "user": {"token": token}}],
            "clusters": [{"name": "t", "cluster": {"server": SERVER, "certificate-authority": "certs/apiserver.crt"}}],
            "contexts": [{"name": "t", "context": {"cluster": "t", "user": "t"}}]}))

    def spawn(self, *command):
        with open(self.directory / f"{os.path.basename(command[0])}.log", "w") as log:
            process = subprocess.Popen(
                ["ip", "netns", "exec", self.network, *command], stdout=log, stderr=log, **self.options)
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def run(self, *command, **options):
        return run("ip", "netns", "exec", self.network, *command, **self.options, **options)

    @contextlib.contextmanager
    def paused_controllers(self):
        self.controllers.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.controllers.send_signal(signal.SIGCONT)
