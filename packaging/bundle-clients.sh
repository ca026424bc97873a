#!/usr/bin/env bash
# Generates the Python and Node clients as single files: kvd.py, and kvd.mjs with kvd.d.mts.
# usage: packaging/bundle-clients.sh OUTPUT_DIRECTORY [--commonjs]    (the option adds kvd.cjs and kvd.d.cts)
set -euo pipefail

mkdir -p "$1"
output=$(realpath "$1")
# A bundle names its modules by their paths from here, and so does not depend on the place of the sources.
cd "$(dirname "$0")/clients"
PATH=$PWD/../../out/tools/esbuild/node_modules/.bin:$PATH
command -v esbuild > /dev/null || { echo "esbuild is missing: './build.sh lint' installs it" >&2; exit 1; }
notice="Generated from packaging/clients in kvd's sources. Copy this file into your project."

# bundle FILE OPTION...
bundle() {
  esbuild kvd.mjs --bundle --platform=node --target=node26 --log-level=warning \
    --banner:js="$(sed '/^$/,$d' kvd.mjs)"$'\n'"// $notice" "${@:2}" > "$output/$1"
}

{ echo "# $notice"; python3 ../bundle-python.py kvd; } > "$output/kvd.py"
bundle kvd.mjs --format=esm
cp kvd.d.mts "$output"
if [[ ${2:-} == --commonjs ]]; then
  # A plain object lets tests replace an export. Without esbuild's mark __esModule, it is also the default import.
  bundle kvd.cjs --format=cjs --footer:js='module.exports = { ...module.exports };'
  cp kvd.d.mts "$output/kvd.d.cts"
fi
