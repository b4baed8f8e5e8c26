#!/usr/bin/env bash
# Copies shared libraries and their licences into a staged tree. The programs find them in lib/apus.
#
#   Packaging/carry-libraries.sh TREE only PATTERN     the libraries whose names match
#   Packaging/carry-libraries.sh TREE except PATTERN   all others
set -euo pipefail
usage='usage: carry-libraries.sh TREE only|except PATTERN'
tree=${1:?$usage} choice=${2:?$usage} pattern=${3:?$usage}

is_carried() { # name
    if [[ $1 =~ $pattern ]]; then [ "$choice" = only ]; else [ "$choice" = except ]; fi
}

# Prints the name and path of each library to carry. What only a system library needs is left out.
carried_libraries() { # program or library
    local soname path
    for soname in $(objdump -p "$1" | awk '$1 == "NEEDED" { print $2 }'); do
        is_carried "$soname" || continue
        path=$(ldd "$1" | awk -v soname="$soname" '$1 == soname { print $3 }')
        echo "$soname $path"
        carried_libraries "$path"
    done
}

for program in "$tree"/bin/*; do
    carried_libraries "$program"
done | sort -u | while read -r soname path; do
    install -D -m 644 "$path" "$tree/lib/apus/$soname"
    if owner=$(dpkg -S "*/$(basename "$(realpath "$path")")" 2>/dev/null) &&
        [ -f "/usr/share/doc/${owner%%:*}/copyright" ]; then
        install -D -m 644 "/usr/share/doc/${owner%%:*}/copyright" \
            "$tree/share/doc/apus/licenses/$soname.txt"
    else
        echo "warning: found no licence for $soname; add it before you distribute the result" >&2
    fi
done
