#!/usr/bin/env bash
# Prints the version of .NET in a release, and warns if NuGet has a newer patch. It never fails for that, because an
# old release must stay reproducible.
# usage: packaging/check-runtime.sh COMPONENTS    (the output of components.sh)
set -euo pipefail

used=$(jq -er 'first(.components[] | select(.name | startswith("Microsoft.NETCore.App.Runtime"))).version' "$1")
echo "the programs contain .NET $used"

# The native compiler has the version of the runtime.
newest=$(timeout 60 dotnet package search Microsoft.DotNet.ILCompiler --exact-match --format json |
  jq -r '.searchResult[].packages[].version' | grep -xE "${used%.*}[.][0-9]+" | sort -V | tail -n 1) || newest=
if [[ -z $newest ]]; then
  echo "warning: NuGet did not say whether .NET has a newer patch: check that before you publish"
elif ! printf '%s\n' "$newest" "$used" | sort -VC; then
  echo "warning: .NET $newest is published, and may fix security faults: update the SDK, and build again"
fi
