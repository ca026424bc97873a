#!/usr/bin/env bash
# The verbs 'docs', 'package', 'image', 'release' and 'clean'. build.sh sources it.

docs() {
  if [[ $# != 0 ]]; then usage >&2; exit 2; fi
  need_manual_tools
  packaging/manual/build.sh out/docs
  say "built the manual: open out/docs/index.html"
}

package() {
  if [[ $* != '' && $* != --client ]]; then usage >&2; exit 2; fi
  need_sdk
  packaging/build-nuget.sh out/nuget
  need_python_module hatchling
  need_client_bundlers
  packaging/build-clients.sh out/clients
  packaging/bundle-clients.sh out/clients/single
  say "built KvStore.Client and KvStore.Client.Hosting in out/nuget, and kvd-client for pip and npm in out/clients"
  if [[ $* == --client ]]; then return; fi
  need_package_tools
  need lintian --no-install-recommends lintian
  need_rpm_tools
  build_if_older
  local file
  file=$(packaging/build-deb.sh out/kvd out)
  packaging/check-deb.sh "$file"
  say "built $file"
  file=$(packaging/build-rpm.sh out/kvd out)
  packaging/check-rpm.sh "$file"
  say "built $file"
}

image() {
  if [[ $# != 0 ]]; then usage >&2; exit 2; fi
  need_package_tools
  build_if_older
  local file
  file=$(packaging/build-image.sh out/kvd out)
  say "built $file ($(stat -c %s "$file") bytes)"
}

# Builds a commit in two folders, and compares the results. A user can then verify a release by reproducing it.
release() {
  need_sdk
  need_linker
  need_package_tools
  need lintian --no-install-recommends lintian
  need_rpm_tools
  need_python_module hatchling
  need_client_bundlers
  need_manual_tools
  case $(uname -m) in
    x86_64) need aarch64-linux-gnu-gcc gcc-aarch64-linux-gnu libc6-dev-arm64-cross ;;
    aarch64) need x86_64-linux-gnu-gcc gcc-x86-64-linux-gnu libc6-dev-amd64-cross ;;
  esac
  [[ -z $(git status --porcelain) ]] ||
    fail "a release is built from a commit, and there are changes that are not in one"
  local version tag commit work place
  version=$(packaging/version.sh)
  grep -q "^## \[$version\]" CHANGELOG.md || fail "CHANGELOG.md does not say what is new in $version"
  tag=$(git tag --points-at HEAD)
  [[ -z $tag || $tag == "v$version" ]] || fail "this commit has the tag $tag, but Directory.Build.props says $version"
  [[ -n ${DEBEMAIL:-} ]] ||
    say "the packages name no address for reports: set DEBFULLNAME and DEBEMAIL before you publish them"
  commit=$(git rev-parse HEAD)
  SOURCE_DATE_EPOCH=$(git log -1 --format=%ct "$commit")
  export SOURCE_DATE_EPOCH
  work=$(mktemp -d)
  # shellcheck disable=SC2064
  trap "rm -rf '$work'" EXIT
  for place in "$work/first" "$work/another/second"; do
    mkdir -p "$place"
    git archive "$commit" | tar -x -C "$place"
    "$place/packaging/release.sh" "$place.files"
  done
  diff -r "$work/first.files" "$work/another/second.files" || fail "the two builds differ"
  rm -rf out/release
  mkdir -p out
  mv "$work/first.files" out/release
  say "built twice, with the same bytes: out/release"
}

clean() {
  rm -rf out KvStore.*/{bin,obj} KvStore.Protocol/Hosting/{bin,obj} KvStore.Daemon/Kvctl/{bin,obj}
}
