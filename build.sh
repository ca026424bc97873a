#!/usr/bin/env bash
# Builds, runs, tests, measures and packages kvd. `./build.sh` alone says how.
set -euo pipefail
cd "$(dirname "$0")"

export DOTNET_NOLOGO=1 DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_SKIP_FIRST_TIME_EXPERIENCE=1
# Turn off dynamic PGO: most programs here exit too soon to gain from it.
export DOTNET_TieredPGO=0
# An SDK that was unpacked and not installed by apt may lack libicu, and would not even tell its version.
if [[ $(PATH=$PATH:/sbin ldconfig -p 2> /dev/null) != *libicuuc.so* ]]; then export DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=${DOTNET_SYSTEM_GLOBALIZATION_INVARIANT:-1}; fi

usage() {
  cat << 'EOF'
usage: ./build.sh VERB [arguments]
  build               the native executables out/kvd and out/kvctl
  dev [--native] [arguments]
                      run three nodes in one process (kvd dev): the native build if it is current, else a managed one
  quick NAME          run the tests whose full name contains NAME, without a native build
  test [--slow] [--filter EXPRESSION] [arguments]
                      run the short tier of tests; with --slow, build the native executables and run the slow tier
  simulate [arguments]
                      run whole clusters under faults: [--seeds N] [--first S] [--seconds T] [--threads K] [--timeline] [--shrink] [--stop];
                      with --planted [NAME,...]: with bugs planted in a copy of the sources, which must be found
  chaos [--minutes N] [--seed S] [arguments]
                      real processes in network namespaces under faults, checked as the simulation is; needs root;
                      with --sequence NAME: splits and restarts show what becomes of acknowledged writes; members and
                      interrupted-moves change who belongs to the cluster; locks runs commands under 'kvctl lock'
  fuzz [--seconds N] [--seed S] [--target NAME[,NAME]]
                      attack the decoders with changed inputs, all of them for N seconds together (60)
  qualify [PART...] [--minutes N]
                      run what is too long for CI, and print one table; needs root. PART is releases, years, overload,
                      arm64, boot or soak, which takes N minutes (90); without a PART, all of them
  bench WHAT [arguments]
                      WHAT is micro, engine, peers, workloads, coordination, http, cluster, hostile, 'moves rate', 'moves latency'
                      or hardware, which needs root; [--quick] [--json FILE]
  format [--verify]   put the sources into the house style, or only check them
  lint                run the analyzers, and check the shell scripts and the Python and Node clients
  docs                the manual as a site with offline search, in out/docs; a broken link fails it
  package [--client]  a .deb and an rpm in out, and the clients' packages in out/nuget and out/clients; with --client, only those
  image               out/kvd-VERSION-ARCHITECTURE.oci.tar: a container image from this machine's libraries, for podman and Docker
  release             out/release: packages and archives for x86-64 and arm64, the clients' packages, the manual and a list of components, built twice and compared
  clean               remove everything that was built
EOF
}

say() { echo "build.sh: $*" >&2; }

fail() { say "$*"; exit 1; }

# wrong_system REASON ARGUMENTS
wrong_system() {
  say "$1. Use a virtual machine with Ubuntu, WSL 2 on Windows, or a container:"
  echo "  docker run --rm -it --name kvd-dev -v \"\$PWD:/src\" -w /src ubuntu:24.04 ./build.sh $2" >&2
  fail "docs/reference/requirements.md has the details"
}

# check_system VERB [arguments]: the programs would compile elsewhere, but not start. macOS runs this with bash 3.2.
check_system() {
  case $1 in
    build | dev | quick | test | simulate | chaos | fuzz | qualify | bench | image | release) ;;
    package) if [[ ${2:-} == --client ]]; then return; fi ;;
    *) return ;;
  esac
  [[ $(uname -s) == Linux ]] || wrong_system "kvd needs Linux, and this is $(uname -s)" "$*"
  [[ $(ldd --version 2>&1) != *musl* ]] || wrong_system "kvd needs glibc, and this system has musl" "$*"
  if [[ $1 == image ]] && ! dpkg-query --show libc6 > /dev/null 2>&1; then
    wrong_system "the image takes its libraries from Debian or Ubuntu" "$*"
  fi
}

if [[ $# != 0 ]]; then check_system "$@"; fi

source packaging/dependencies.sh
source KvStore.Tests/tiers.sh
source KvStore.Tests/Qualification/qualify.sh

runtime_identifier() {
  case $(uname -m) in
    x86_64) echo linux-x64 ;;
    aarch64) echo linux-arm64 ;;
    *) fail "there is no build for $(uname -m)" ;;
  esac
}

# phase DESCRIPTION COMMAND...: announces the command, runs it, and prints its duration.
phase() {
  local began=$SECONDS
  say "$1"
  "${@:2}"
  say "done in $((SECONDS - began)) s"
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

# build [arguments of dotnet publish]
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
is_current() { [[ ! -L out/kvd && ! -L out/kvctl ]] && is_newer_than_sources out/kvd && is_newer_than_sources out/kvctl; }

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

quick() {
  if [[ $# != 1 ]]; then usage >&2; exit 2; fi
  need_sdk
  phase "compiling the tests" packaging/compile.sh build KvStore.Tests
  use_managed_kvd Debug
  exec dotnet KvStore.Tests/bin/Debug/net10.0/KvStore.Tests.dll --no-ansi --filter "FullyQualifiedName~$1"
}

simulate() {
  need_sdk
  packaging/compile.sh build KvStore.Tests -c Release
  exec dotnet KvStore.Tests/bin/Release/net10.0/KvStore.Tests.dll simulate "$@"
}

chaos() {
  build_if_older
  packaging/compile.sh build KvStore.Tests -c Release
  KVD_BINARY=$PWD/out/kvd exec dotnet KvStore.Tests/bin/Release/net10.0/KvStore.Tests.dll chaos "$@"
}

# The tests of KvStore.Tests/Fuzzing, for longer: its settings are environment variables.
fuzz() {
  need_sdk
  export KVD_FUZZ_SECONDS=60 KVD_FUZZ_SEED=$RANDOM
  while [[ $# -ge 2 ]]; do
    case $1 in
      --seconds) KVD_FUZZ_SECONDS=$2 ;;
      --seed) KVD_FUZZ_SEED=$2 ;;
      --target) export KVD_FUZZ_TARGET=$2 ;;
      *) break ;;
    esac
    shift 2
  done
  if [[ $# != 0 ]]; then usage >&2; exit 2; fi
  packaging/compile.sh build KvStore.Tests -c Release
  exec dotnet KvStore.Tests/bin/Release/net10.0/KvStore.Tests.dll --no-ansi --filter FullyQualifiedName~KvStore.Tests.Fuzzing.FuzzTests.A_decoder
}

bench() {
  local what=${1:-}
  need_sdk
  case $what in
    micro | engine) ;;
    coordination)
      need_peers
      need python3 python3
      need node nodejs
      if [[ $(id -u) == 0 ]]; then need_emulation_tools; fi
      build_if_older
      ;;
    peers | workloads)
      need_peers
      build_if_older
      ;;
    http)
      need_peers
      need wrk wrk
      build_if_older
      ;;
    hardware)
      [[ $(id -u) == 0 ]] || fail "only root can emulate disks and links: run this benchmark as root"
      need_peers
      need_emulation_tools
      build_if_older
      ;;
    cluster | hostile | moves) build_if_older ;;
    *) usage >&2; exit 2 ;;
  esac
  packaging/compile.sh build KvStore.Bench -c Release
  unset DOTNET_TieredPGO
  KVD_BINARY=$PWD/out/kvd exec dotnet KvStore.Bench/bin/Release/net10.0/KvStore.Bench.dll "$@"
}

format() {
  need_sdk
  case ${1:-} in
    '') dotnet format kvstore.sln ;;
    # 'lint' enforces the analyzers and the style rules, and StyleTests checks the order of imports.
    --verify) dotnet format whitespace . --folder --verify-no-changes --exclude out '**/bin' '**/obj' ;;
    *) usage >&2; exit 2 ;;
  esac
}

lint_clients() {
  need_client_linters
  need_client_bundlers
  # Users check the generated file with their own code.
  packaging/bundle-clients.sh out/clients/single
  local sources
  for sources in packaging/clients/kvd out/clients/single/kvd.py packaging/bundle-python.py; do
    mypy --strict --python-version 3.9 --cache-dir /dev/null "$sources"
  done
  flake8 --max-line-length 120 packaging KvStore.Tests/{Processes/Clients,Qualification,Chaos}
  tsc --project packaging/clients
  say "mypy, flake8 and tsc passed the clients"
}

# Checks every file that has a sh or bash shebang, the Python and Node clients, and all C# sources.
lint() {
  need shellcheck shellcheck
  local file scripts=()
  while IFS= read -r -d '' file; do
    if head -c 80 "$file" | head -n 1 | grep -aqE '^#!.*[/ ](ba)?sh\b'; then scripts+=("$file"); fi
  done < <(find . \( -name .git -o -name out -o -name bin -o -name obj \) -prune -o -type f ! -name '*.cs' -print0)
  shellcheck --external-sources "${scripts[@]}"
  say "shellcheck passed ${#scripts[@]} scripts"
  lint_clients
  need_sdk
  local project
  for project in KvStore.Tests KvStore.Bench; do
    phase "analyzing $project and what it uses" packaging/compile.sh build "$project" -c Release -p:RunAnalyzers=true
  done
}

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
  [[ -z $(git status --porcelain) ]] || fail "a release is built from a commit, and there are changes that are not in one"
  local version tag commit work place
  version=$(packaging/version.sh)
  grep -q "^## \[$version\]" CHANGELOG.md || fail "CHANGELOG.md does not say what is new in $version"
  tag=$(git tag --points-at HEAD)
  [[ -z $tag || $tag == "v$version" ]] || fail "this commit has the tag $tag, but Directory.Build.props says $version"
  [[ -n ${DEBEMAIL:-} ]] || say "the packages name no address for reports: set DEBFULLNAME and DEBEMAIL before you publish them"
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

verb=${1:-}
[[ $# == 0 ]] || shift
case $verb in
  build) build ;;
  dev) dev "$@" ;;
  quick) quick "$@" ;;
  test) run_tests "$@" ;;
  simulate) simulate "$@" ;;
  chaos) chaos "$@" ;;
  fuzz) fuzz "$@" ;;
  qualify) qualify "$@" ;;
  bench) bench "$@" ;;
  format) format "$@" ;;
  lint) lint ;;
  docs) docs "$@" ;;
  package) package "$@" ;;
  image) image "$@" ;;
  release) release ;;
  clean) clean ;;
  help | -h | --help) usage ;;
  *) usage >&2; exit 2 ;;
esac
