"""A Kubernetes cluster of one machine. Its own programs are plain processes, which need no images."""

import json
import os
import secrets
import socket
import ssl
import subprocess
import urllib.request
from pathlib import Path

import engine
from guest import shell, wait_for, wait_until

FOLDER = Path("/run/kubernetes")
ADDRESS, PODS, SERVICES = "10.80.0.1", "10.81.0.0/24", "10.96.0.0/24"
SERVER, ETCD = f"https://{ADDRESS}:6443", "http://127.0.0.1:2379"
TOKEN = secrets.token_hex(16)
CONTROLLERS = "statefulset,endpointslice,disruption,serviceaccount,persistentvolume-binder,nodelifecycle"
CLIENT = "--kubeconfig=kubeconfig"
FILES = {
    "tokens.csv": f"{TOKEN},admin,1,system:masters\n",
    "kubeconfig": json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "t",
        "users": [{"name": "t", "user": {"token": TOKEN}}],
        "clusters": [{"name": "t", "cluster": {"server": SERVER, "certificate-authority": "server.crt"}}],
        "contexts": [{"name": "t", "context": {"cluster": "t", "user": "t"}}]}),
    "containerd.toml": f"""version = 2
        [plugins."io.containerd.grpc.v1.cri"]
        sandbox_image = "pause:latest"
        cni = {{ bin_dir = "/usr/lib/cni", conf_dir = "{FOLDER}" }}\n""",
    "pods.conflist": json.dumps({"cniVersion": "1.0.0", "name": "pods", "plugins": [
        {"type": "bridge", "isDefaultGateway": True, "ipam": {"type": "host-local", "subnet": PODS}}]}),
    "kubelet.yaml": json.dumps({
        "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
        "tlsCertFile": "server.crt", "tlsPrivateKeyFile": "server.key",
        "authentication": {"x509": {"clientCAFile": "server.crt"}}, "authorization": {"mode": "AlwaysAllow"},
        "clusterDNS": [ADDRESS], "clusterDomain": "cluster.local", "localStorageCapacityIsolation": False}),
    "Corefile": ". {\n kubernetes cluster.local {\n kubeconfig kubeconfig t\n }\n}\n",
}


def spawn(command):
    """The process ends with the guest. Fewer garbage collections save emulated time."""
    with open(f"/var/log/{command.split()[0]}.log", "w") as log:
        return subprocess.Popen(command.split(), cwd=FOLDER, env=os.environ | {"GOGC": "400"},
                                stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def api(path, body=None):
    """Reads or creates an object, at a fraction of the cost of kubectl."""
    request = urllib.request.Request(SERVER + path, body and json.dumps(body).encode(), {
        "Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"})
    with urllib.request.urlopen(request, context=ssl.create_default_context(cafile=FOLDER / "server.crt")) as response:
        return json.load(response)


def is_serving():
    try:
        return api("/api/v1/namespaces/default/services/kubernetes")
    except OSError:
        return False


def is_ready(node_or_pod):
    return ("Ready", "True") in [(one["type"], one["status"]) for one in node_or_pod["status"].get("conditions", [])]


def configure():
    FOLDER.mkdir()
    for name, content in FILES.items():
        (FOLDER / name).touch(0o600)
        (FOLDER / name).write_text(content)
    os.environ["KUBECONFIG"] = str(FOLDER / "kubeconfig")
    socket.sethostname("guest")
    shell(f"""
        ip link add machine up type dummy; ip address add {ADDRESS}/24 dev machine; ip route add default dev machine
        iptables --policy FORWARD ACCEPT
        cd {FOLDER}
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout server.key -out server.crt \
            -subj /CN=guest -addext subjectAltName=IP:{ADDRESS}""")


def start_runtime():
    with engine.docker():
        engine.import_program("pause", "/usr/bin/busybox", "sleep", "365d")
        shell("docker save --output /run/images.tar apus:latest pause")
    configure()
    process = spawn("containerd --config containerd.toml")
    wait_for("ctr version")
    shell("ctr --namespace k8s.io images import /run/images.tar; rm /run/images.tar")
    return process


def start(volumes):
    """Returns the processes, once the cluster can run the image `apus`."""
    processes = [
        start_runtime(),
        spawn(f"etcd --data-dir=etcd --listen-client-urls={ETCD} --advertise-client-urls={ETCD}"),
        spawn(f"""kube-apiserver --etcd-servers={ETCD} --advertise-address={ADDRESS} --token-auth-file=tokens.csv
            --tls-cert-file=server.crt --tls-private-key-file=server.key --service-cluster-ip-range={SERVICES}
            --service-account-key-file=server.crt --service-account-signing-key-file=server.key
            --service-account-issuer={SERVER} --enable-priority-and-fairness=false
            --kubelet-client-certificate=server.crt --kubelet-client-key=server.key
            --kubelet-preferred-address-types=InternalIP""")]
    wait_until(is_serving, "the API server responds")
    processes += map(spawn, [
        f"kubelet {CLIENT} --config=kubelet.yaml --node-ip={ADDRESS}",
        f"kube-controller-manager {CLIENT} --secure-port=0 --leader-elect=false --controllers={CONTROLLERS}",
        f"kube-scheduler {CLIENT} --secure-port=0 --leader-elect=false",
        f"kube-proxy {CLIENT} --cluster-cidr={PODS}",
        "coredns"])
    for number in range(volumes):
        add_volume(f"volume-{number}")
    wait_until(lambda: any(map(is_ready, api("/api/v1/nodes")["items"])), "the kubelet is ready")
    return processes


def add_volume(name):
    """It belongs to root. Unlike a `hostPath`, a local volume gets the pod's `fsGroup` from the kubelet."""
    path = Path("/srv", name)
    path.mkdir()
    anywhere = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    api("/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": {
        "capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": str(path)},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [anywhere]}}}})
