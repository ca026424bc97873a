#!/usr/bin/env bash
# Builds all files of a release, for both architectures, from the sources around this script.
# usage: packaging/release.sh OUTPUT_DIRECTORY    (`./build.sh release` calls it twice, and compares)
set -euo pipefail

# The archives keep the modes of files.
umask 022
cd "$(dirname "$0")/.."

output=$(realpath -m "$1")
here=$(uname -m)
version=$(packaging/version.sh)
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
mkdir -p "$output"

# publish ARCHITECTURE RUNTIME_IDENTIFIER: kvd and kvctl in out/ARCHITECTURE. No file says in which folder it was built.
publish() {
  local project cross=()
  if [[ $1 != "$here" ]]; then
    export KVD_CROSS_COMPILER=$1-linux-gnu-gcc
    cross=("-p:CppCompilerAndLinker=$PWD/packaging/cross-linker.sh" "-p:ObjCopyName=$1-linux-gnu-objcopy")
  fi
  for project in KvStore.Daemon KvStore.Daemon/Kvctl; do
    dotnet publish "$project" -c Release -r "$2" -o "out/$1" -nologo -v quiet -p:RunAnalyzers=false \
      "-p:PathMap=$PWD=/kvd" ${cross[@]+"${cross[@]}"}
  done
}

# The first one runs here, and writes the manuals of both.
case $here in
  x86_64) targets=(x86_64:linux-x64 aarch64:linux-arm64) ;;
  aarch64) targets=(aarch64:linux-arm64 x86_64:linux-x64) ;;
  *) echo "release.sh: there is no build for $here" >&2; exit 1 ;;
esac
for target in "${targets[@]}"; do
  machine=${target%:*}
  publish "$machine" "${target#*:}"
  packaging/check-glibc.sh "out/$machine"/{kvd,kvctl}
  package=$(packaging/build-deb.sh "out/$machine/kvd" "$output" "out/$here/kvd")
  packaging/check-deb.sh "$package" >&2
  packaging/build-tarball.sh "$package"
  package=$(packaging/build-rpm.sh "out/$machine/kvd" "$output" "out/$here/kvd")
  packaging/check-rpm.sh "$package" >&2
done
packaging/build-nuget.sh "$output" "-p:PathMap=$PWD=/kvd"
packaging/build-clients.sh "$output"
packaging/components.sh > "$output/kvd_$version.cdx.json"
packaging/check-runtime.sh "$output/kvd_$version.cdx.json" >&2
packaging/manual/build.sh "out/kvd-manual-$version"
tar -C out --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" -c "kvd-manual-$version" |
  gzip -9n > "$output/kvd-manual-$version.tar.gz"
cp CHANGELOG.md "$output"
(cd "$output" && sha256sum -- * > ../SHA256SUMS && mv ../SHA256SUMS .)
