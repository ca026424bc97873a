#!/usr/bin/env bash
# Extracts the sources of a released commit, and sets them to today's .NET, because theirs need not be installed.
# usage: KvStore.Tests/Releases/extract.sh COMMIT DIRECTORY    (from the root of the repository)
set -euo pipefail

git archive "$1" | tar -x -C "$2"
cp global.json "$2"
framework=$(sed -n 's/.*<TargetFramework>\([^<]*\).*/\1/p' Directory.Build.props)
grep -rlE 'net[0-9]+\.0' "$2" --include Directory.Build.props --include '*.sh' |
  xargs -d '\n' sed -i -E "s/\bnet[0-9]+\.0\b/$framework/g"
