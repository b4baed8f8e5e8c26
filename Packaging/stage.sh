#!/usr/bin/env bash
# Assembles the tree that `make install`, the tarball, the package and the image all copy:
# stripped programs, manual pages, shell completions, documentation and licences.
#
#   Packaging/stage.sh PROGRAM_DIRECTORY STAGE_DIRECTORY
#
# PROGRAM_DIRECTORY is the output of link.sh.
set -euo pipefail
umask 022
programs=${1:?usage: stage.sh PROGRAM_DIRECTORY STAGE_DIRECTORY}
target=${2:?usage: stage.sh PROGRAM_DIRECTORY STAGE_DIRECTORY}
repository=$(dirname "$0")/..
# Raise this only with the reason in the commit. Full Foundation alone would add about 40 MB.
apus_bytes_max=43000000

# The tree appears under its name only when it is complete.
stage=$target.new
rm -rf "$stage"
share=$stage/share
mkdir -p "$stage/bin" "$share"/{man/man{1,5},bash-completion/completions,zsh/site-functions} \
    "$share"/{fish/vendor_completions.d,doc/apus/examples}

for name in apus apus-perf; do
    strip --remove-section=.comment -o "$stage/bin/$name" "$programs/$name"
    chmod 755 "$stage/bin/$name"
done
apus_bytes=$(stat --format=%s "$stage/bin/apus")
if [ "$apus_bytes" -gt "$apus_bytes_max" ]; then
    echo "the stripped apus has $apus_bytes bytes, above the ceiling of $apus_bytes_max in $0;" \
        "look for a new dependency, or for an import of Foundation" >&2
    exit 1
fi
version=$("$stage/bin/apus" --version)
for name in apus apus-perf; do
    program=$stage/bin/$name
    "$program" --experimental-dump-help |
        "$repository/Packaging/man_pages.py" "${version%% *}" "$share/man/man1"
    "$program" --generate-completion-script bash >"$share/bash-completion/completions/$name"
    "$program" --generate-completion-script zsh >"$share/zsh/site-functions/_$name"
    "$program" --generate-completion-script fish >"$share/fish/vendor_completions.d/$name.fish"
done
"$repository/Packaging/man_pages.py" --configuration "${version%% *}" "$share/man/man5" \
    <"$repository/Docs/Reference/CONFIGURATION.md"
# Completions are sourced, not executed. Where they offer nothing, as after `--set NAME=`, bash
# completes file names.
sed -i -e '1{/^#!/d}' -e 's/^complete /&-o default /' "$share"/bash-completion/completions/*

install -m 644 "$repository"/LICENSE "$share/doc/apus"
"$repository/Packaging/copy-manual.sh" "$share/doc/apus"
install -m 644 "$repository"/Packaging/{apus.yaml,apus.service} "$share/doc/apus/examples"
install -D -m 644 -t "$share/doc/apus/examples/monitoring" "$repository"/Packaging/Monitoring/*
install -D -m 644 -t "$share/doc/apus/examples/scenarios" "$repository"/Perf/Scenarios/*
install -D -m 644 -t "$share/doc/apus/examples/kubernetes" "$repository"/Packaging/kubernetes/*

{
    echo "Apus links the Swift runtime (Apache License 2.0 with Runtime Library Exception)."
    printf '\n===== Chart.js, in the web console =====\n\n'
    cat "$repository/Sources/Admin/Resources/Console/vendor/LICENSE"
} >"$share/doc/apus/THIRD-PARTY-NOTICES"

rm -rf "$target"
mv "$stage" "$target"
