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
install -Dm644 -t "$work/python" packaging/clients/{pyproject.toml,README.md} LICENSE
install -Dm644 -t "$work/python/kvd" packaging/clients/kvd/{*.py,py.typed}
(cd "$work/python" && /usr/bin/python3 -m hatchling build --target wheel --directory "$output" > /dev/null)
chmod 644 "$output/kvd_client-$version-py3-none-any.whl"

packaging/bundle-clients.sh "$work/bundles" --commonjs
install -Dm644 -t "$work/package" "$work"/bundles/kvd.*{js,ts} packaging/clients/{package.json,README.md} LICENSE

tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@${SOURCE_DATE_EPOCH:-$(date +%s)}" -c package |
  gzip -n > "$output/kvd-client-$version.tgz"
