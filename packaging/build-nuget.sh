#!/usr/bin/env bash
# Builds the NuGet packages KvStore.Client and KvStore.Client.Hosting, and their symbols. The folder can serve as a package source.
# usage: packaging/build-nuget.sh OUTPUT_DIRECTORY [ARGUMENT...]    (arguments of 'dotnet pack')
set -euo pipefail

output=$(realpath -m "$1")
shift
cd "$(dirname "$0")/.."

# 'dotnet pack' ignores SOURCE_DATE_EPOCH, and would date the files with the current time.
if [[ -n ${SOURCE_DATE_EPOCH:-} ]]; then set -- "-p:DeterministicTimestamp=$SOURCE_DATE_EPOCH" "$@"; fi

# The second project builds the first one.
dotnet pack KvStore.Protocol/Hosting -c Release -o "$output" -nologo -v quiet "$@"
dotnet pack KvStore.Protocol -c Release -o "$output" -nologo -v quiet --no-build "$@"
