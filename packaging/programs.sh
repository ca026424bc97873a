#!/usr/bin/env bash
# The verbs 'build' and 'dev', which compile kvd and kvctl. build.sh sources it.

runtime_identifier() {
  case $(uname -m) in
    x86_64) echo linux-x64 ;;
    aarch64) echo linux-arm64 ;;
    *) fail "there is no build for $(uname -m)" ;;
  esac
}

# publish PROJECT NAME [arguments]: out/NAME
publish() {
  local started
  started=$(date +%s.%N)
  packaging/compile.sh publish "$1" -c Release -r "$(runtime_identifier)" -o out/publish "${@:3}"
  # A rename, so that a process that runs keeps its own file.
  cp "out/publish/$2" "out/$2.new"
  # A source that was saved during the build is newer than this, so is_current sees it.
  touch -d "@$started" "out/$2.new"
  mv -f "out/$2.new" "out/$2"
  say "built out/$2 ($(stat -c %s "out/$2") bytes)"
}

need_compilers() {
  need_sdk
  need_linker
}

# build [arguments of dotnet publish]: the tests pass some.
# shellcheck disable=SC2120
build() {
  need_compilers
  say "building out/kvd and out/kvctl, which takes a few minutes"
  publish KvStore.Daemon kvd "$@"
  publish KvStore.Daemon/Kvctl kvctl "$@"
}

# is_newer_than_sources EXECUTABLE
is_newer_than_sources() {
  [[ -x $1 ]] || return 1
  [[ -z $(find KvStore.Daemon KvStore.Core KvStore.Protocol Directory.Build.props Directory.Packages.props global.json \
    \( -name bin -o -name obj \) -prune -o -type f -newer "$1" -print -quit) ]]
}

# Links mark the managed build, which only 'dev' accepts.
is_current() {
  [[ ! -L out/kvd && ! -L out/kvctl ]] && is_newer_than_sources out/kvd && is_newer_than_sources out/kvctl
}

build_if_older() { is_current || build; }

dev() {
  if [[ ${1:-} == --native ]]; then shift; build_if_older; fi
  if is_current; then
    say "using the native build"
  else
    need_sdk
    phase "compiling a managed build; it runs slower than that of './build.sh dev --native'" packaging/build-managed.sh
  fi
  say "starting three nodes; to use kvctl in another terminal, first type: export PATH=$(printf %q "$PWD/out"):\$PATH"
  exec out/kvd dev "$@"
}
