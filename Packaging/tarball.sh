#!/usr/bin/env bash
# Packs a staged tree into a tarball, with the libraries whose versions differ between distributions.
#
#   Packaging/tarball.sh STAGE_DIRECTORY OUTPUT_DIRECTORY
set -euo pipefail
umask 022
stage=${1:?usage: tarball.sh STAGE_DIRECTORY OUTPUT_DIRECTORY}
output=${2:?usage: tarball.sh STAGE_DIRECTORY OUTPUT_DIRECTORY}

# These come from the user's system, so that they get its security updates.
system_libraries='^(lib(c|m|dl|rt|util|pthread|gcc_s|stdc\+\+|z|ssl|crypt|crypto|curl)\.so|ld-)'

version=$("$stage/bin/apus" --version)
name=apus-${version%% *}-linux-$(uname -m)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
tree=$work/$name
cp -R "$stage" "$tree"
install -m 755 "$(dirname "$0")/install.sh" "$tree"
"$(dirname "$0")/carry-libraries.sh" "$tree" except "$system_libraries"

newest() { # prefix of symbol versions
    objdump -p "$tree"/bin/* "$tree"/lib/apus/* | sed 's/GLIBC_ABI_DT_RELR/GLIBC_2.36/' |
        grep -oE "$1_[0-9.]+" | sort -V | tail -n 1 | cut -d _ -f 2
}
cat >"$tree/README" <<END
Apus $version

Run it from this directory:   bin/apus serve
Open the web console:         http://127.0.0.1:8091/
Install it in /usr/local:     sudo ./install.sh      (PREFIX=DIR chooses another place)
Remove it again:              sudo ./install.sh --uninstall

The system must provide glibc $(newest GLIBC) or newer, libstdc++ with GLIBCXX_$(newest GLIBCXX),
OpenSSL 3, libxcrypt, zlib, and libcurl 7.87 or newer, built with OpenSSL. On Debian and Ubuntu:
    apt install libcrypt1 libcurl4 libssl3 libstdc++6 zlib1g
The other libraries are in lib/apus, which must stay beside bin.

The manual starts at share/doc/apus/Docs/README.md.
END

mkdir -p "$output"
tar --create --gzip --owner=0 --group=0 --numeric-owner --sort=name --directory "$work" \
    --file "$output/$name.tar.gz" "$name"
echo "$output/$name.tar.gz"
