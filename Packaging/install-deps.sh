#!/usr/bin/env bash
# Installs what the build needs and does not find, through apt if that is possible.
#
#   Packaging/install-deps.sh            libraries and tools for building and testing
#   Packaging/install-deps.sh --tests    also Node.js, with whose HTTP parser the Swift tests compare
#   Packaging/install-deps.sh --clients  also the MQTT clients that `make clients` runs
#   Packaging/install-deps.sh --cluster  also what `make cluster-test` and `make bad-input` need
#   Packaging/install-deps.sh --mosquitto  also the broker that `make differential` compares with
#   Packaging/install-deps.sh --connectors  also the destinations of `make end-to-end` and `make connector-outages`
#   Packaging/install-deps.sh --databases  also the servers of `make real-destinations`
#   Packaging/install-deps.sh --haproxy  also the proxies that `make end-to-end` puts in front of a node
#   Packaging/install-deps.sh --tls-clients  also the TLS libraries with which `make end-to-end` connects
#   Packaging/install-deps.sh --shells   also fish, in which `make end-to-end` tries the completions
#   Packaging/install-deps.sh --examples  also the programs that `make examples` runs
#   Packaging/install-deps.sh --slow-examples  also those of `make slow-examples`
#   Packaging/install-deps.sh --bench    also valgrind and strace, with which `make bench-check` counts
#   Packaging/install-deps.sh --monitoring  also Prometheus, for `make monitoring`
#   Packaging/install-deps.sh --console  also the browser that `make console-test` drives
#   Packaging/install-deps.sh --deb      also what `make deb` needs
#   Packaging/install-deps.sh --packaging  also what `make packaging-test` needs; Helm and Kubernetes only with micromamba
#   Packaging/install-deps.sh --scale    also what `make million` needs on the host
#   Packaging/install-deps.sh --guest    also QEMU and, in .build-guest, the kernel with which it starts a guest
#   Packaging/install-deps.sh --containers  also the programs that `make container-test` puts into the guest; needs micromamba
#   Packaging/install-deps.sh --lint     only the system packages that `make lint` needs
#
# Fails if Swift or a library is older than Docs/Start/INSTALL.md allows, and warns about an old kernel.
# Says nothing and changes nothing when everything is there.
set -euo pipefail
cd "$(dirname "$0")/.."

missing=()
as_root=()

# Waits while another program uses apt. DPkg::Lock::Timeout would not cover the lock of `update`.
apt_get() { # arguments
    local errors status deadline=
    while true; do
        status=0
        { errors=$(LC_ALL=C "${as_root[@]}" apt-get "$@" 2>&1 >&3 3>&-) || status=$?; } 3>&1
        [[ $status != 0 && $errors == *"Could not get lock"* ]] || break
        if [ -z "$deadline" ]; then
            echo "waiting up to 10 minutes for another program that uses apt:" \
                "$(grep -m 1 -o 'Could not get lock.*' <<<"$errors")" >&2
            deadline=$((SECONDS + 600))
        elif [ "$SECONDS" -ge "$deadline" ]; then
            printf '%s\n' "$errors" "apt is still busy; try again when that program has ended" >&2
            exit 1
        fi
        sleep 2
    done
    [ -z "$errors" ] || echo "$errors" >&2
    return "$status"
}

have_header() { # header
    local folder
    for folder in /usr/include /usr/include/"$(uname -m)"-linux-gnu /usr/local/include; do
        [ -e "$folder/$1" ] && return 0
    done
    return 1
}
need_header() { have_header "$1" || missing+=("$2"); }                # header, package
need_command() { command -v "$1" >/dev/null 2>&1 || missing+=("$2"); } # command, package

need_command git git
if [ "${1:-}" = "--lint" ]; then
    need_command shellcheck shellcheck
    need_command eslint eslint
    need_command tsc node-typescript
    python3 -c 'import ensurepip, venv' 2>/dev/null || missing+=(python3-venv)
else
    need_header liburing.h liburing-dev
    need_header openssl/ssl.h libssl-dev
    [ ! -d CShims/CRocksDB ] || need_header rocksdb/c.h librocksdb-dev
    need_header argon2.h libargon2-dev
    need_header crypt.h libcrypt-dev
    need_header jemalloc/jemalloc.h libjemalloc-dev
    need_header curl/curl.h libcurl4-openssl-dev
    need_header yaml.h libyaml-dev
    need_header librdkafka/rdkafka.h librdkafka-dev
    have_header libpq-fe.h || need_header postgresql/libpq-fe.h libpq-dev
    need_command strip binutils
    need_command mosquitto_pub mosquitto-clients
    need_command python3 python3
    need_command /usr/bin/curl curl
    need_command openssl openssl
fi

if [ "${1:-}" = "--connectors" ]; then
    compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || need_command initdb postgresql
    need_command /usr/sbin/pgbouncer pgbouncer
    need_command kcat kcat
fi

if [ "${1:-}" = "--mosquitto" ] || [ "${1:-}" = "--connectors" ]; then
    PATH="$PATH:/usr/sbin" need_command mosquitto mosquitto
fi

if [ "${1:-}" = "--haproxy" ]; then
    PATH="$PATH:/usr/sbin" need_command haproxy haproxy
    PATH="$PATH:/usr/sbin" need_command nginx nginx
fi

if [ "${1:-}" = "--tls-clients" ]; then
    need_header gnutls/gnutls.h libgnutls28-dev
    need_header mbedtls/ssl.h libmbedtls-dev
    need_header wolfssl/ssl.h libwolfssl-dev
fi

if [ "${1:-}" = "--databases" ]; then
    need_command influxd influxdb
    need_command /usr/sbin/clickhouse-server clickhouse-server
fi

if [ "${1:-}" = "--monitoring" ]; then
    need_command prometheus prometheus
    # On Debian 12, promtool is part of the package prometheus.
    if apt-cache show promtool >/dev/null 2>&1; then need_command promtool promtool; fi
    need_command openssl openssl
fi

if [ "${1:-}" = "--examples" ] || [ "${1:-}" = "--slow-examples" ]; then
    PATH="$PATH:/usr/sbin:/sbin"
    need_command curl curl
    need_command openssl openssl
    need_command ip iproute2
    need_command mosquitto_passwd mosquitto
    compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || need_command initdb postgresql
fi

if [ "${1:-}" = "--slow-examples" ]; then
    for program in chromium esbuild haproxy nginx prometheus; do need_command "$program" "$program"; done
    for module in mqtt buffer events process url util; do
        [ -d "/usr/share/nodejs/$module" ] || missing+=("node-$module")
    done
    need_command node nodejs
    need_command cc gcc
    need_header MQTTClient.h libpaho-mqtt-dev
    need_command go golang-go
    [ -d /usr/share/gocode/src/github.com/eclipse/paho.mqtt.golang ] ||
        missing+=(golang-github-eclipse-paho.mqtt.golang-dev)
    python3 -c 'import ensurepip, venv' 2>/dev/null || missing+=(python3-venv)
fi
[ "${1:-}" != "--shells" ] || need_command fish fish
[ "${1:-}" != "--tests" ] || need_command node nodejs
[ "${1:-}" != "--bench" ] || need_command valgrind valgrind
[ "${1:-}" != "--bench" ] || need_command strace strace
[ "${1:-}" != "--deb" ] || need_command dpkg-shlibdeps dpkg-dev

if [ "${1:-}" = "--console" ]; then
    need_command chromium chromium
    need_command chromedriver chromium-driver
    PATH="$PATH:/usr/sbin" need_command nginx nginx
    /usr/bin/python3 -c 'import selenium' 2>/dev/null || missing+=(python3-selenium)
fi

if [ "${1:-}" = "--packaging" ]; then
    PATH="$PATH:/usr/sbin:/sbin"
    need_command debootstrap debootstrap
    need_command lintian lintian
    need_command ip iproute2
    need_command man man-db
    need_command pgrep procps
    need_command openssl openssl
    python3 -c 'import yaml' 2>/dev/null || missing+=(python3-yaml)
    # Debian has no Kubernetes API server. Without one, the tests that need it are skipped.
    if ! PATH="$PATH:.build-kubernetes/bin" command -v kube-apiserver >/dev/null && command -v micromamba >/dev/null; then
        micromamba create --yes --quiet --prefix "$PWD/.build-kubernetes" --override-channels --channel conda-forge \
            etcd kubernetes-server kubernetes-client 'kubernetes-helm>=4'
    fi
fi

if [ "${1:-}" = "--clients" ]; then
    need_command mosquitto mosquitto
    need_command openssl openssl
    need_command node nodejs
    need_header MQTTAsync.h libpaho-mqtt-dev
    [ -d /usr/share/nodejs/mqtt ] || missing+=(node-mqtt)
    /usr/bin/python3 -c 'import paho.mqtt.client' 2>/dev/null || missing+=(python3-paho-mqtt)
    if ! /usr/bin/python3 -c 'import aiomqtt' 2>/dev/null &&
        ! /usr/bin/python3 -c 'import asyncio_mqtt' 2>/dev/null; then
        # Debian 12 still has aiomqtt under its old name.
        if apt-cache show python3-aiomqtt >/dev/null 2>&1; then
            missing+=(python3-aiomqtt)
        else
            missing+=(python3-asyncio-mqtt)
        fi
    fi
fi

if [ "${1:-}" = "--cluster" ]; then
    PATH="$PATH:/usr/sbin:/sbin"
    need_command tc iproute2
    need_command nft nftables
    need_command nsenter util-linux
    need_command mount mount
    need_command cc gcc
    /usr/bin/python3 -c 'import paho.mqtt.client' 2>/dev/null || missing+=(python3-paho-mqtt)
fi

if [ "${1:-}" = "--scale" ] || [ "${1:-}" = "--guest" ]; then
    need_command ip iproute2
    # A guest has none of the libraries that the package busybox needs.
    if ! command -v busybox >/dev/null || ldd "$(command -v busybox)" >/dev/null 2>&1; then missing+=(busybox-static); fi
fi

# The package is only unpacked, because installing it would change how this machine boots.
fetch_guest_kernel() {
    local package
    package=$(apt-cache depends linux-image-cloud-amd64 | awk '$1 == "Depends:" { print $2; exit }')
    [ -n "$package" ] || return 1
    mkdir -p .build-guest
    (cd .build-guest && apt-get download -qq "$package") || return 1
    rm -rf .build-guest/kernel .build-guest/modules
    dpkg-deb --extract .build-guest/"$package"_*.deb .build-guest/kernel || return 1
    mv .build-guest/kernel/boot/vmlinuz-* .build-guest/vmlinuz || return 1
    mv "$(find .build-guest/kernel -path '*/lib/modules')" .build-guest/modules || return 1
    rm -r .build-guest/kernel .build-guest/"$package"_*.deb
}

if [ "${1:-}" = "--containers" ]; then
    PATH="$PATH:/usr/sbin:/sbin"
    need_command qemu-system-x86_64 qemu-system-x86
    need_command mmdebstrap mmdebstrap
    need_command mkfs.ext4 e2fsprogs
    if [ ! -e .build-guest/modules ] && ! fetch_guest_kernel && ! { apt_get update && fetch_guest_kernel; }; then
        echo "cannot download Debian's linux-image-cloud-amd64" >&2
        exit 1
    fi
    if [ ! -e .build-guest/tools/installed ]; then
        if ! command -v micromamba >/dev/null; then
            echo "Compose and Kubernetes come from conda-forge; put micromamba on the PATH" >&2
            exit 1
        fi
        # These versions work with the Buildx and the containerd of Debian 13.
        micromamba create --yes --quiet --prefix "$PWD/.build-guest/tools" --override-channels --channel conda-forge \
            coredns docker-compose=2.33 etcd kubernetes-{server,node,client}=1.34 'kubernetes-helm>=4'
        touch .build-guest/tools/installed
    fi
fi

if [ "${1:-}" = "--guest" ]; then
    need_command qemu-system-x86_64 qemu-system-x86
    if [ ! -e .build-guest/vmlinuz ] && ! fetch_guest_kernel && ! { apt_get update && fetch_guest_kernel; }; then
        echo "cannot download Debian's linux-image-cloud-amd64; copy an x86-64 kernel to .build-guest/vmlinuz" >&2
        exit 1
    fi
fi

if ! command -v swift >/dev/null 2>&1; then
    echo "swift is not on the PATH: install Swift 6.2 or newer from https://www.swift.org/install/" >&2
    exit 1
fi

is_older() { [ -n "$1" ] && ! printf '%s\n' "$2" "$1" | sort -C -V; } # version, minimum

header_version() { # header, macro of the major version, macro of the minor version
    local folder
    for folder in /usr/local/include /usr/include /usr/include/"$(uname -m)"-linux-gnu; do
        [ -e "$folder/$1" ] || continue
        sed -nE "s/^# *define\s+($2|$3)\s+([0-9]+).*/\2/p" "$folder/$1" | paste -s -d .
        return
    done
}

need_version() { # name, version (empty if not installed), minimum
    is_older "$2" "$3" || return 0
    echo "Apus needs $1 $3 or newer, and this system has $2; see Docs/Start/INSTALL.md" >&2
    exit 1
}

check_versions() {
    need_version Swift "$(swift --version 2>&1 | sed -nE 's/.*Swift version ([0-9.]+).*/\1/p')" 6.2
    local openssl
    openssl=$(header_version openssl/opensslv.h OPENSSL_VERSION_MAJOR OPENSSL_VERSION_MINOR)
    # These macros first appeared in OpenSSL 3.
    ! have_header openssl/opensslv.h || need_version OpenSSL "${openssl:-1.x}" 3.0
    need_version RocksDB "$(header_version rocksdb/version.h ROCKSDB_MAJOR ROCKSDB_MINOR)" 7.8
    need_version libcurl "$(header_version curl/curlver.h LIBCURL_VERSION_MAJOR LIBCURL_VERSION_MINOR)" 7.87
    need_version glibc "$(header_version features.h __GLIBC__ __GLIBC_MINOR__)" 2.36
    check_liburing_version
    check_libcurl_backend
}

check_libcurl_backend() {
    local backends
    backends=$(curl-config --ssl-backends 2>/dev/null) || return 0
    [[ $backends != *OpenSSL* ]] || return 0
    echo "Apus needs a libcurl that is built with OpenSSL, and this one uses '$backends';" \
        "on Debian and Ubuntu, install libcurl4-openssl-dev" >&2
    exit 1
}

check_liburing_version() {
    local header
    for header in /usr/local/include/liburing/io_uring.h /usr/include/liburing/io_uring.h; do
        [ -e "$header" ] || continue
        grep -q IORING_SETUP_DEFER_TASKRUN "$header" && return 0
        echo "Apus needs liburing 2.3 or newer (Debian 12, Ubuntu 24.04); $header is older" >&2
        exit 1
    done
}
if [ "${1:-}" != "--lint" ] && is_older "$(uname -r)" 6.1; then
    echo "note: Linux $(uname -r) is older than 6.1, so Apus will use epoll instead of io_uring" >&2
fi
[ "${1:-}" = "--lint" ] || check_versions
[ ${#missing[@]} -gt 0 ] || exit 0

echo "missing: ${missing[*]}"
if [ "$(id -u)" != 0 ]; then
    if command -v sudo >/dev/null 2>&1 && sudo -n true 2>/dev/null; then
        as_root=(sudo -n)
    else
        echo "not root: run  sudo apt-get install ${missing[*]}  (or your system's equivalent)" >&2
        exit 1
    fi
fi
if ! command -v apt-get >/dev/null 2>&1; then
    echo "no apt here: install the equivalent of the Debian packages ${missing[*]}" >&2
    exit 1
fi
export DEBIAN_FRONTEND=noninteractive
install=(install -y --no-install-recommends "${missing[@]}")
# A fresh machine has no lists of packages yet.
apt-cache show "${missing[@]}" >/dev/null 2>&1 || apt_get update
apt_get "${install[@]}" || {
    apt_get update && apt_get "${install[@]}"
}
[ "${1:-}" = "--lint" ] || check_versions
