#!/usr/bin/env bash
# Runs ruff and shellcheck on every Python and shell file that is not in lint-exempt.txt, and mypy
# on those Python files that are not tests. Needs no git history, and checks untracked files too.
# `make lint` installs the tools and runs this script.
set -euo pipefail
cd "$(dirname "$0")/.."

list_files() {
    if [ -e .git ]; then
        git ls-files -z --cached --others --exclude-standard
    else
        find . \( -name '.build*' -o -path ./data \) -prune -o -type f -printf '%P\0'
    fi
}

python_files=()
typed_files=()
shell_files=()
python_shebang='^#!.*python'
shell_shebang='^#!.*[/ ](ba|da)?sh( |$)'

# A file, not a pipe, so that a failure to list stops the script.
listing=$(mktemp)
trap 'rm -f "$listing"' EXIT
list_files >"$listing"

while IFS= read -r -d '' file; do
    [ -f "$file" ] || continue
    first_line=
    IFS= read -r -n 200 first_line <"$file" || true
    if [[ $file == *.py || $first_line =~ $python_shebang ]]; then
        language=python
    elif [[ $file == *.sh || $file == *.bash || $first_line =~ $shell_shebang ]]; then
        language=shell
    else
        continue
    fi
    if grep -qxF -- "$file" Packaging/lint-exempt.txt; then
        continue
    elif [ "$language" = shell ]; then
        shell_files+=("./$file")
    else
        python_files+=("./$file")
        [[ $file == Tests/* ]] || typed_files+=("./$file")
    fi
done <"$listing"

status=0
if [ ${#shell_files[@]} -gt 0 ]; then
    shellcheck --external-sources "${shell_files[@]}" || status=1
fi
if [ ${#python_files[@]} -gt 0 ]; then
    .build-lint/bin/ruff check --quiet --no-cache "${python_files[@]}" || status=1
fi
# One run per file: scripts in different folders may have the same module name.
for file in "${typed_files[@]}"; do
    .build-lint/bin/mypy --strict --follow-imports=silent --no-error-summary \
        --cache-dir .build-lint/mypy-cache "$file" || status=1
done
echo "checked ${#shell_files[@]} shell and ${#python_files[@]} Python files" \
    "(${#typed_files[@]} with mypy)"
exit "$status"
