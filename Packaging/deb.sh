#!/usr/bin/env bash
# Builds a Debian package from a staged tree, for the release that runs this script and newer ones.
#
#   Packaging/deb.sh STAGE_DIRECTORY OUTPUT_DIRECTORY
#
# MAINTAINER="Name <address>" sets the package's maintainer.
set -euo pipefail
umask 022
stage=${1:?usage: deb.sh STAGE_DIRECTORY OUTPUT_DIRECTORY}
output=${2:?usage: deb.sh STAGE_DIRECTORY OUTPUT_DIRECTORY}
packaging=$(dirname "$0")
maintainer=${MAINTAINER:-Apus maintainers <maintainers@apus.example>}
now=${SOURCE_DATE_EPOCH:-$(date +%s)}

described=$("$stage/bin/apus" --version)
version=${described%% *}
# A development version sorts before its release, and after earlier development builds.
[[ $version != *-* ]] || version=${version//-/\~}$(date -u -d "@$now" +%Y%m%d%H%M%S)
architecture=$(dpkg --print-architecture)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/debian/apus
share=$root/usr/share
mkdir -p "$root/DEBIAN"
cp -R "$stage" "$root/usr"
# Each distribution has another version of RocksDB, under another package name.
"$packaging/carry-libraries.sh" "$root/usr" only '^librocksdb\.'
# postinst copies the configuration once. As a conffile, an upgrade would replace an unedited one,
# and so change who may use the API.
install -d "$root/etc/apus"
install -D -m 644 -t "$share/apus" "$packaging/apus.yaml"
install -D -m 644 -t "$root/usr/lib/systemd/system" "$packaging/apus.service"
install -m 644 "$packaging/debian/copyright" "$share/doc/apus"
install -m 755 "$packaging"/debian/{postinst,prerm,postrm} "$root/DEBIAN"
mv "$share/zsh/site-functions" "$share/zsh/vendor-completions"
rm "$share/doc/apus/LICENSE"
cat >"$share/doc/apus/changelog" <<END
apus ($version) unstable; urgency=medium

  * Apus $described. CHANGELOG.md lists the changes.

 -- $maintainer  $(date -u -R -d "@$now")
END
gzip -9n "$share/doc/apus/changelog" "$share"/man/man?/*

# dpkg-shlibdeps works only in a source package. It derives versions from symbols, which show neither
# the options of libcurl that Apus sets nor the packed relocations that need glibc 2.36.
cat >"$work/debian/control" <<END
Source: apus
Build-Depends: libcurl4-openssl-dev (>= 7.87.0)

Package: apus
Architecture: any
END
libraries=$(cd "$work" && dpkg-shlibdeps --warnings=0 -O debian/apus/usr/{bin,lib/apus}/* |
    sed -E 's/libc6 \(>= 2\.3[0-5]\)/libc6 (>= 2.36)/')
cat >"$root/DEBIAN/control" <<END
Package: apus
Version: $version
Architecture: $architecture
Maintainer: $maintainer
Installed-Size: $(du -sk "$root" | cut -f 1)
Depends: ${libraries#shlibs:Depends=}, adduser, init-system-helpers (>= 1.54)
Recommends: ca-certificates, libpq5 (>= 14), librdkafka1
Suggests: mosquitto-clients
Section: net
Priority: optional
Description: clustered, multi-tenant MQTT broker
 Apus speaks MQTT 3.1, 3.1.1 and 5.0 over TCP, TLS and WebSocket. Persistent
 sessions are replicated with Raft and survive the loss of a node.
 .
 This package contains the broker, its systemd service and the load generator
 apus-perf.
END
(cd "$root" && find usr -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums)

mkdir -p "$output"
package=$output/apus_${version}_$architecture.deb
dpkg-deb --root-owner-group -Zxz -z1 --build "$root" "$work/apus.deb" >/dev/null
# Keep only the newest package, so that apus_*.deb names one file.
rm -f "$output"/apus_*.deb
mv "$work/apus.deb" "$package"
echo "$package"
