#!/usr/bin/env bash
# Builds the wheel and the npm tarball of kvd-client.
# usage: packaging/build-clients.sh OUTPUT_DIRECTORY
set -euo pipefail

output=$(realpath -m "$1")
cd "$(dirname "$0")/.."
version=$(packaging/version.sh)
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
mkdir -p "$output"

# Debian's hatchling is only in the path of Debian's Python.
install -Dm644 -t "$work/python" packaging/clients/{kvd.py,py.typed,pyproject.toml,README.md} LICENSE
(cd "$work/python" && /usr/bin/python3 -m hatchling build --target wheel --directory "$output" > /dev/null)
chmod 644 "$output/kvd_client-$version-py3-none-any.whl"

install -Dm644 -t "$work/package" packaging/clients/{kvd.mjs,kvd.d.mts,package.json,README.md} LICENSE

# The CommonJS module differs only in its imports and exports, and keeps the line numbers.
{
  sed -E -e '1s/^/"use strict"; /' -e 's/^import (\* as )?(.+) from (".+");$/const \2 = require(\3);/' \
    -e 's/^export //' packaging/clients/kvd.mjs
  sed -nE 's/^export \w+ (\w+).*/exports.\1 = \1;/p' packaging/clients/kvd.mjs
} > "$work/package/kvd.cjs"
chmod 644 "$work/package/kvd.cjs"
install -m644 packaging/clients/kvd.d.mts "$work/package/kvd.d.cts"

tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@${SOURCE_DATE_EPOCH:-$(date +%s)}" -c package |
  gzip -n > "$output/kvd-client-$version.tgz"
