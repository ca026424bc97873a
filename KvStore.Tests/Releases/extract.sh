#!/usr/bin/env bash
# Extracts the sources of a released commit, and sets them to today's .NET, because theirs need not be installed.
# usage: KvStore.Tests/Releases/extract.sh COMMIT DIRECTORY    (from the root of the repository)
set -euo pipefail

git archive "$1" | tar -x -C "$2"
cp global.json "$2"
framework=$(grep -o '<TargetFramework>[^<]*' Directory.Build.props)
sed -i "s/<TargetFramework>[^<]*/$framework/" "$2/Directory.Build.props"
