#!/bin/sh
# deploy.sh
set -eu
prefix='{shop}/env/'
result=$(kvctl sync shop.env "$prefix" --prune --yes --json)
if kvctl services "$prefix" --min 3 --wait 1m; then
  exec kvctl sync shop.env "$prefix" --prune --check
fi
kvctl services "$prefix" --json | jq -e 'any(.blockers[]; .code == "failed")' > /dev/null
change=$(printf %s "$result" | jq -er .change_id)
kvctl undo "$change" --yes
exit 1
