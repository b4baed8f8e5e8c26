#!/usr/bin/env bash
# Runs the packaging tests on .build/stage and .build/dist.
#
#   Tests/System/Packaging/run.sh [FILE_PATTERN]
#
# Needs root, Debian and a Debian mirror (MIRROR=url chooses one). The chart's tests need Helm 4
# and the programs in control_plane.py, which install-deps.sh --packaging gets from conda-forge.
# Tests say so when they skip. TARBALL_SUITE=name tests the tarball on another Debian release.
set -euo pipefail
cd "$(dirname "$0")/../../.."
export PATH="$PWD/.build-kubernetes/bin:$PATH:/usr/sbin:/sbin"

if [ "${1:-}" = test_image.py ]; then
    exec make container-test PARTS="docker compose"
fi
if ! unshare --mount --net --pid --fork true 2>/dev/null; then
    echo "skipped: the packaging tests need root and namespaces"
    exit 0
fi
python=python3
"$python" -c 'import yaml' 2>/dev/null || python=/usr/bin/python3
exec "$python" -B -m unittest discover --verbose --start-directory Tests/System/Packaging \
    --pattern "${1:-test_*.py}"
