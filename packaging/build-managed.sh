#!/usr/bin/env bash
# Builds kvd without the native compiler, for `./build.sh dev`. out/kvd and out/kvctl become links, which mark that build.
set -euo pipefail
cd "$(dirname "$0")/.."

# It builds in out/dev, so that a later build does not replace the files of a running cluster.
packaging/compile.sh build KvStore.Daemon -c Release -p:PublishAot=false --artifacts-path out/dev

# A script tells the program where the runtime is.
root=$(packaging/dotnet-root.sh)
for name in kvd kvctl; do
  printf '#!/bin/bash\nDOTNET_ROOT=%q exec %q "$@"\n' "$root" "$PWD/out/dev/bin/KvStore.Daemon/release/$name" > "out/dev/$name"
  chmod +x "out/dev/$name"
  ln -sfn "dev/$name" "out/$name"
done
