#!/usr/bin/env bash
# Builds the kvd of a released commit into out/releases/COMMIT, unless it is there. Concurrent calls wait for each other.
# The build is managed: a native one would take minutes, and write the same bytes. ReadyToRun shortens its start.
# usage: KvStore.Tests/Releases/build.sh COMMIT    (status 3: the git history lacks the commit)
set -euo pipefail
cd "$(dirname "$0")/../.."

target=$PWD/out/releases/$1
mkdir -p out/releases
exec 9> "$target.lock"
flock 9
if [[ -d $target ]]; then exit 0; fi
git cat-file -e "$1" || exit 3

sources=$(mktemp -d)
trap 'rm -rf "$sources" "$target.part"' EXIT
KvStore.Tests/Releases/extract.sh "$1" "$sources"
# The compiler server outlives this script, so it must not inherit the lock.
# The verb 'publish' would turn on the settings of the native build.
packaging/compile.sh build "$sources/KvStore.Daemon" @KvStore.Tests/unchecked.rsp -t:Publish --use-current-runtime \
  -p:PublishDir="$target.part" -p:PublishAot=false -p:SelfContained=false -p:PublishReadyToRun=true 9>&-
ln -s kvd "$target.part/kvctl"
mv "$target.part" "$target"
