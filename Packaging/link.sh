#!/usr/bin/env bash
# Links `apus` and `apus-perf` again from the objects of `make build`, with a static Swift runtime.
# `swift build --static-swift-stdlib` would compile everything a second time. The programs keep
# their symbols, for backtraces and core dumps; stage.sh strips copies of them.
#
#   Packaging/link.sh RELEASE_DIRECTORY OUTPUT_DIRECTORY
#
# COMMIT sets the commit that `apus --version` names, for sources without git history.
set -euo pipefail
release=${1:?usage: link.sh RELEASE_DIRECTORY OUTPUT_DIRECTORY}
output=${2:?usage: link.sh RELEASE_DIRECTORY OUTPUT_DIRECTORY}
repository=$(dirname "$0")/..

commit=${COMMIT:-}
if [ -z "$commit" ] && [ -e "$repository/.git" ]; then
    commit=$(git -C "$repository" describe --always --abbrev=12 --exclude='*' --dirty)
fi
if [[ ! ${commit:=unknown} =~ ^[A-Za-z0-9._-]+$ ]]; then
    echo "COMMIT='$commit' is invalid; use letters, digits, '.', '_' and '-'" >&2
    exit 1
fi

mkdir -p "$output"
echo "const char apus_build_commit[] = \"$commit\";" | clang -x c -fPIC -c -o "$output/commit.o" -

# The objects were compiled for the shared runtime, so they do not name the private dependencies of
# its static libraries.
runtime=(-l_FoundationCShims -l_FoundationCollections -lswiftSynchronization -lswift_RegexParser)
# Foundation defines some of the same symbols. An archive that is named by its path is searched first.
resources=$(swiftc -static-stdlib -print-target-info | sed -nE 's/.*"runtimeResourcePath": "(.*)".*/\1/p')
essentials=$resources/linux/libFoundationEssentials.a
[ ! -e "$essentials" ] || runtime+=("$essentials")
# The toolchain exports every symbol by default, which keeps unused code. Packed relocations need
# glibc 2.36.
smaller=(-Xlinker --no-export-dynamic -Xlinker --icf=safe -Xlinker -z -Xlinker pack-relative-relocs)

link() { # product, further arguments
    local product=$1 module=${1//-/_}
    shift
    # Carried libraries are in lib/apus. Unlike RUNPATH, RPATH also finds their dependencies.
    swiftc -static-stdlib -use-ld=lld -emit-executable -module-name "$module" -o "$output/$product" \
        "@$release/$product.product/Objects.LinkFileList" \
        -Xlinker --defsym -Xlinker "main=${module}_main" -Xlinker --gc-sections \
        -Xlinker --build-id=sha1 -Xlinker -z -Xlinker relro -Xlinker -z -Xlinker now \
        -Xlinker --disable-new-dtags -Xlinker "-rpath=\$ORIGIN/../lib/apus" \
        "${smaller[@]}" "$@" "${runtime[@]}" -lssl -lcrypto -luring -largon2 -lcrypt
}

# The programs use only FoundationEssentials, so a link fails if any of their code needs ICU.
link apus "$output/commit.o" -Xlinker --export-dynamic-symbol=apus_build_commit \
    -ljemalloc -lrocksdb -lcurl -lyaml
link apus-perf -lyaml
rm "$output/commit.o"
