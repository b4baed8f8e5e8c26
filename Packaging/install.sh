#!/usr/bin/env bash
# Installs Apus below $DESTDIR$PREFIX (default: /usr/local), or removes it from there.
set -euo pipefail

usage() {
    cat <<'END'
Usage: install.sh [TREE]        installs Apus; TREE is by default the folder of this script
       install.sh --uninstall   removes the installed files, and no data or configuration

The files go below /usr/local. PREFIX=DIR chooses another place, and DESTDIR=DIR a staging root:
       PREFIX=$HOME/.local ./install.sh
END
}

case $#:${1:-} in
*:-h | *:--help) usage; exit ;;
0: | 1:--uninstall | 1:[!-]*) ;;
*) echo "unexpected arguments: $*" >&2; usage >&2; exit 64 ;;
esac

umask 022
prefix=${PREFIX:-/usr/local}
# Some shells pass PREFIX=~/.local to make with the tilde.
[[ $prefix != \~/* ]] || prefix=$HOME/${prefix#\~/}
root=${DESTDIR:-}$prefix
manifest=$root/share/apus/installed-files

remove_files() { # reads paths below $root
    local file
    while IFS= read -r file; do rm -f -- "$root/$file"; done
}

if [ "${1:-}" = --uninstall ]; then
    if [ ! -f "$manifest" ]; then
        echo "Apus is not installed in $root; use the PREFIX and DESTDIR of the installation" >&2
        exit 1
    fi
    remove_files <"$manifest"
    rm "$manifest"
    for folder in "$root"/{lib,share,share/doc}/apus; do
        [ ! -d "$folder" ] || find "$folder" -depth -type d -empty -delete
    done
    echo "Removed Apus from $root."
    exit
fi

tree=${1:-$(dirname "$0")}
if [ ! -x "$tree/bin/apus" ]; then
    echo "$tree/bin/apus does not exist; run 'make install', or this script in the tarball" >&2
    exit 1
fi
if ! mkdir -p "$root"/{bin,share/apus} || [ ! -w "$root/bin" ]; then
    echo "cannot write to $root; use sudo, or set PREFIX=\$HOME/.local" >&2
    exit 1
fi

# A node that has run in the unpacked tarball has left its data there, which must not be copied.
files=$(cd "$tree" && find . -type f -regextype posix-extended \
    -regex '\./(bin/apus(-perf)?|(lib/apus|share)/.*)' -printf '%P\n' | sort)
# Remove the files of an earlier installation that this one does not replace.
[ ! -f "$manifest" ] || comm -23 <(sort "$manifest") <(echo "$files") | remove_files
echo "$files" >"$manifest"
while IFS= read -r file; do
    [[ $file == bin/* ]] && mode=755 || mode=644
    # `install` unlinks the target first, so a running node keeps its program and libraries.
    install -D -m "$mode" "$tree/$file" "$root/$file"
done <<<"$files"
echo "Installed Apus in $root."
