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
                      run what is too long for CI, and print one table; needs root. PART is years, overload,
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

# phase DESCRIPTION COMMAND...: announces the command, runs it, and prints its duration.
phase() {
  local began=$SECONDS
  say "$1"
  "${@:2}"
  say "done in $((SECONDS - began)) s"
}

# wrong_system REASON ARGUMENTS
wrong_system() {
  say "$1. Use a virtual machine with Ubuntu, WSL 2 on Windows, or a container:"
  echo "  docker run --rm -it --name kvd-dev -v \"\$PWD:/src\" -w /src" \
    "mcr.microsoft.com/dotnet/sdk:11.0 ./build.sh $2" >&2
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
source packaging/programs.sh # build, dev
source packaging/lint.sh # format, lint
source packaging/artifacts.sh # docs, package, image, release, clean
source KvStore.Bench/bench.sh
source KvStore.Tests/verbs.sh # quick, simulate, chaos, fuzz
source KvStore.Tests/tiers.sh # test
source KvStore.Tests/Qualification/qualify.sh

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
