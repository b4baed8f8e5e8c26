#!/bin/sh
# Runs `apus` with the given arguments. A new node without admin.apiKeyFile first gets an API key,
# which stays in the volume. A node that already has data gets none here; if it has logins, it
# generates its own in its data directory.
set -eu
digests=/var/lib/apus/api-keys
key=/var/lib/apus/admin.key

[ "${1:-}" = serve ] || exec apus "$@"
[ -z "${APUS_ADMIN__API_KEY_FILE+set}" ] || exec apus "$@"

# A public HTTP listener is invalid without a key file, so the second attempt supplies one. If that
# fails too, the node reports the error.
if configuration=$(apus "$@" --print-config 2>/dev/null); then
    printf '%s\n' "$configuration" | grep -q '^  apiKeyFile: .*# default$' || exec apus "$@"
else
    configuration=$(APUS_ADMIN__API_KEY_FILE=$digests apus "$@" --print-config 2>/dev/null) ||
        exec apus "$@"
fi

if [ ! -e "$digests" ]; then
    data=$(printf '%s\n' "$configuration" |
        sed -nE 's/^dataDirectory: "?([^"]*[^" ])"? +# .*/\1/p')
    [ ! -e "$data/identity" ] || exec apus "$@"
    if [ ! -w /var/lib/apus ]; then
        echo "cannot create an API key: /var/lib/apus is not writable; set admin.apiKeyFile" >&2
        exec apus "$@"
    fi
    (umask 077 && apus apikey "$digests.first" admin >"$key")
    sync "$key"
    mv "$digests.first" "$digests"
fi
[ ! -e "$key" ] || echo "The administrator's API key is in $key; 'apus ctl' uses it." >&2
export APUS_ADMIN__API_KEY_FILE="$digests"
exec apus "$@"
