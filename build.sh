#!/usr/bin/env bash
# Builds, runs, tests, measures and packages kvd. `./build.sh` alone says how.
set -euo pipefail
cd "$(dirname "$0")"

export DOTNET_NOLOGO=1 DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_SKIP_FIRST_TIME_EXPERIENCE=1
# Turn off dynamic PGO: the compilers exit too soon to gain from it.
export DOTNET_TieredPGO=0
# An SDK that was unpacked and not installed by apt may lack libicu, and would not even tell its version.
if [[ $(PATH=$PATH:/sbin ldconfig -p 2> /dev/null) != *libicuuc.so* ]]; then export DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=${DOTNET_SYSTEM_GLOBALIZATION_INVARIANT:-1}; fi

usage() {
  cat << 'EOF'
usage: ./build.sh VERB [arguments]
  build               the native executables out/kvd and out/kvctl
  dev [arguments]     build only kvd, if a source is newer, then run a three-node cluster in one process (kvd dev)
  quick NAME          run the tests whose full name contains NAME, without a native build
  test [--slow] [--filter EXPRESSION] [arguments]
                      build everything and run the tests, except the slow tier; with --slow, run only the slow tier
  simulate [arguments]
                      run whole clusters under faults: [--seeds N] [--first S] [--seconds T] [--threads K] [--timeline] [--shrink] [--stop];
                      with --planted [NAME,...]: with bugs planted in a copy of the sources, which must be found
  chaos [--minutes N] [--seed S] [arguments]
                      real processes in network namespaces under faults, checked as the simulation is; needs root;
                      with --sequence NAME: splits and restarts show what becomes of acknowledged writes; members and
                      interrupted-moves change who belongs to the cluster; locks runs commands under 'kvctl lock'
  fuzz [--seconds N] [--seed S] [--target NAME[,NAME]]
                      attack the decoders with changed inputs, all of them for N seconds together (60)
  bench WHAT [arguments]
                      WHAT is micro, engine, peers, workloads, coordination, http, cluster, hostile, 'moves rate' or 'moves latency'; [--quick] [--json FILE]
  format [--verify]   put the sources into the house style, or only check them
  lint                check the shell scripts and the Python and Node clients, and build the benchmarks with analyzers
  package [--client]  a .deb and an rpm in out, and the client's NuGet packages in out/nuget; with --client, only those
  image               out/kvd-VERSION-ARCHITECTURE.oci.tar: a container image from this machine's libraries, for podman and Docker
  release             out/release: packages and archives for x86-64 and arm64, NuGet packages and a list of components, built twice and compared
  clean               remove everything that was built
EOF
}

say() { echo "build.sh: $*" >&2; }

fail() { say "$*"; exit 1; }

# Installs Debian packages, or says which command would.
apt_install() {
  if ! command -v apt-get > /dev/null; then fail "please install: $*"; fi
  if [[ $(id -u) != 0 ]]; then fail "please run: sudo apt-get install -y $*"; fi
  say "installing with apt: $*"
  export DEBIAN_FRONTEND=noninteractive
  apt-get install -y -qq "$@" > /dev/null || { apt-get update -qq && apt-get install -y -qq "$@" > /dev/null; }
}

# need COMMAND PACKAGE...: the packages, unless the command is there.
need() {
  local command=$1
  shift
  command -v "$command" > /dev/null || apt_install "$@"
}

need_sdk() {
  command -v dotnet > /dev/null && dotnet --version > /dev/null 2>&1 && return
  if command -v apt-get > /dev/null; then
    if [[ $(id -u) == 0 ]]; then apt-get update -qq > /dev/null; fi
    if [[ -n $(apt-cache search --names-only '^dotnet-sdk-10\.0$') ]]; then
      apt_install dotnet-sdk-10.0
      return
    fi
  fi
  fail "the .NET SDK 10.0 is needed and no package source offers it: https://learn.microsoft.com/dotnet/core/install/linux"
}

# The native compiler links with a C compiler, against the C library's start files.
need_linker() {
  if echo 'int main(void) { return 0; }' | cc -x c - -o /dev/null 2> /dev/null; then return; fi
  apt_install gcc libc6-dev
}

# As apt_install, but no package starts its service: tests and benchmarks run their own.
apt_install_idle() (
  policy=/usr/sbin/policy-rc.d
  if [[ $(id -u) == 0 && ! -e $policy ]]; then
    # The trap also covers an interrupt. As long as the file is there, no package starts its service on this host.
    trap 'rm -f "$policy"' EXIT
    printf '#!/bin/sh\nexit 101\n' > "$policy"
    chmod +x "$policy"
  fi
  apt_install "$@"
)

need_package_tools() {
  need dpkg-deb dpkg
  need readelf binutils
  need jq jq
}

need_rpm_tools() {
  need rpmbuild rpm
  need rpmlint rpmlint
}

# need_or_skip COMMAND...: a failed installation only makes tests skip, which CI does not accept.
need_or_skip() { ("$@") || say "the tests that need it will be skipped"; }

# need_dotnet_tool COMMAND PACKAGE VERSION: out/tools/COMMAND
need_dotnet_tool() {
  [[ -x out/tools/$1 ]] || dotnet tool install --tool-path out/tools "$2" --version "$3" > /dev/null
}

need_slow_test_tools() {
  need_package_tools
  need apt-ftparchive apt-utils
  need gpg gpg
  need git git
  [[ -f /usr/share/zoneinfo/Europe/Dublin ]] || apt_install tzdata
  need_dotnet_tool nswag NSwag.ConsoleCore 14.8.0
  need_dotnet_tool kiota Microsoft.OpenApi.Kiota 1.38.0
  need_rpm_tools
  if [[ $(id -u) != 0 ]]; then return; fi
  local tool
  for tool in ip:iproute2 mkfs.ext4:e2fsprogs chromium curl node:nodejs python3 rclone wget; do
    need_or_skip need "${tool%:*}" "${tool#*:}"
  done
  command -v promtool > /dev/null || need_or_skip apt_install_idle prometheus
  [[ -x /usr/bin/etcd && -x /usr/bin/etcdctl && -x /usr/bin/patroni && -d /usr/lib/python3/dist-packages/etcd && -d /usr/lib/postgresql ]] ||
    need_or_skip apt_install_idle --no-install-recommends etcd-server etcd-client patroni python3-etcd postgresql
  # Patroni's etcd client needs this for TLS, but no package depends on it.
  [[ -d /usr/lib/python3/dist-packages/idna ]] || need_or_skip apt_install python3-idna
  [[ -x /usr/lib/systemd/systemd && -x /usr/sbin/nginx ]] || need_or_skip apt_install_idle systemd nginx
  [[ -x /usr/bin/podman && -x /usr/bin/podman-compose && -x /usr/sbin/runc && -x /usr/lib/podman/aardvark-dns && -x /usr/sbin/iptables ]] ||
    need_or_skip apt_install_idle --no-install-recommends podman podman-compose runc netavark aardvark-dns iptables
}

need_peers() {
  local missing=()
  command -v etcd > /dev/null || missing+=(etcd-server)
  command -v etcdctl > /dev/null || missing+=(etcd-client)
  command -v redis-server > /dev/null || missing+=(redis-server)
  if [[ ${#missing[@]} != 0 ]]; then apt_install_idle "${missing[@]}"; fi
}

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
  dotnet publish "$1" -c Release -r "$(runtime_identifier)" -o out/publish -nologo -v quiet "${@:3}"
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

build() {
  need_compilers
  # Delete the development build, because publish does not overwrite a newer file.
  if [[ -L out/kvctl ]]; then rm -rf out/publish; fi
  say "building out/kvd and out/kvctl, which takes a few minutes"
  publish KvStore.Daemon kvd
  publish KvStore.Daemon/Kvctl kvctl
}

# is_newer_than_sources EXECUTABLE
is_newer_than_sources() {
  [[ -x $1 ]] || return 1
  [[ -z $(find KvStore.Daemon KvStore.Core KvStore.Protocol Directory.Build.props Directory.Packages.props global.json \
    \( -name bin -o -name obj \) -prune -o -type f -newer "$1" -print -quit) ]]
}

# A link at out/kvctl marks a development build, which only 'dev' accepts.
is_current() { [[ ! -L out/kvctl ]] && is_newer_than_sources out/kvd && is_newer_than_sources out/kvctl; }

build_if_older() { is_current || build; }

dev() {
  if ! is_newer_than_sources out/kvd || ! is_newer_than_sources out/kvctl; then
    phase "checking the .NET SDK and the linker" need_compilers
    # kvd acts as kvctl under that name. The link comes first, so that it also marks an interrupted build.
    mkdir -p out
    ln -sfn kvd out/kvctl
    # Build in out/dev. Otherwise a later build would reuse this output, and skip the analyzers.
    phase "restoring packages and compiling out/kvd" publish KvStore.Daemon kvd -p:RunAnalyzers=false --artifacts-path out/dev
  fi
  say "starting three nodes; to use kvctl in another terminal, first type: export PATH=$(printf %q "$PWD/out"):\$PATH"
  exec out/kvd dev "$@"
}

# run_group FOLDER NAME FILTER [arguments]: runs the tests that match, and leaves NAME.log and the durations (NAME/*.xml) in FOLDER.
run_group() {
  local results=$1/$2 filter=$3
  shift 3
  echo "<RunSettings><NUnit><TestOutputXml>$results</TestOutputXml></NUnit></RunSettings>" > "$results.runsettings"
  # Status 8 means that no test matched, which a filter may cause in one of the groups.
  KVD_BINARY=$PWD/out/kvd dotnet KvStore.Tests/bin/Release/net10.0/KvStore.Tests.dll --no-ansi --ignore-exit-code 8 \
    --settings "$results.runsettings" --filter "$filter" "$@" 2>&1 | tee "$results.log"
}

# Tells whether a process can take idle priority, and leave it again. That usually needs root.
can_lower_priority() { chrt --idle 0 chrt --other 0 true 2> /dev/null; }

# at_idle_priority COMMAND...: call it in the background, because the priority stays with the shell.
at_idle_priority() {
  if ! can_lower_priority; then "$@"; return; fi
  chrt --idle --pid 0 "$BASHPID"
  # Its builds get a compiler server of their own, which inherits the priority.
  SharedCompilationId=kvd-idle "$@"
}

# process_tree PID: prints it and its descendants.
process_tree() {
  local child
  echo "$1"
  while IFS=/ read -r _ _ child _; do process_tree "$child"; done < <(grep -ls "^PPid:.$1\$" /proc/[0-9]*/status)
}

# for_background_processes COMMAND...: runs it with the pid of each process of this shell's running jobs.
for_background_processes() {
  local job pid
  for job in $(jobs -rp); do
    for pid in $(process_tree "$job"); do "$@" "$pid" 2> /dev/null || true; done
  done
}

# skips FOLDER: prints "NAME: REASON" for each skipped test. The runner puts the reason on the next line.
skips() {
  awk '
    name != "" { print name ": " (sub(/^ +(OneTimeSetUp: )?/, "") ? $0 : "no reason"); name = "" }
    sub(/^skipped /, "") && sub(/ \([0-9][0-9dhms ]*\)$/, "") { name = $0 }' "$1"/{in-memory,real-time}.log
}

# print_slowest FOLDER
print_slowest() {
  echo "== The slowest fixtures, in seconds"
  find "$1" -name '*.xml' -exec cat {} + |
    sed -nE 's/.*<test-suite type="TestFixture".* fullname="KvStore\.Tests\.([^"]*)".* duration="([0-9]+).*/\2\t\1/p' | sort -rn | sed -n 1,15p
}

# print_failures FOLDER: often only the end of a long run is kept, so this repeats each failure briefly and lists the names last.
print_failures() {
  # The runner ends the line with a duration. Tests print other lines that begin with "failed".
  local failure='^failed [^ ].* \([0-9][0-9dhms ]*\)$'
  grep -q -E "$failure" "$1"/*.log || return 0
  echo "== The failed tests"
  grep -h --no-group-separator -A 12 -E "$failure" "$1"/*.log | cut -c 1-240 | sed 's/^/  /'
  grep -h -E "$failure" "$1"/*.log | cut -c 1-240
}

# count FOLDER WORD: the sum of the lines "  WORD: N" with which the test runner ends.
count() { awk -v word="$2:" '/^Test run summary/ { seen[FILENAME] } FILENAME in seen && $1 == word { sum += $2 } END { print sum + 0 }' "$1"/*.log; }

# Ends with the line "N passed, N failed". Fails if a test failed, if none ran, or if the run was cut short.
run_tests() {
  local tier='TestCategory!=Slow' filter='' arguments=()
  while [[ $# != 0 ]]; do
    case $1 in
      --slow) tier='TestCategory=Slow' ;;
      --filter=*) filter=${1#*=} ;;
      --filter)
        if [[ $# == 1 ]]; then usage >&2; exit 2; fi
        filter=$2
        shift
        ;;
      *) arguments+=("$1") ;;
    esac
    shift
  done
  need_sdk
  need_linker
  need_or_skip need openssl openssl
  phase "compiling and analyzing the sources" dotnet build KvStore.Tests -c Release -nologo -v quiet
  local results in_memory status=0 unexpected=0 passed
  results=$(mktemp -d)

  # Tiers and groups are a category and its negation, so each test runs exactly once. They are not lists of names, because NUnit's adapter
  # may drop a filter of names that selects very many tests, and then runs all of them.
  # The in-memory tests need neither out/kvd nor a quiet machine. So they get the CPU time that the rest leaves.
  at_idle_priority run_group "$results" in-memory "$tier&TestCategory=InMemory${filter:+&($filter)}" "${arguments[@]}" &
  in_memory=$!
  # A background job does not see Ctrl-C.
  # shellcheck disable=SC2064
  trap "for_background_processes kill -KILL; rm -rf '$results'" EXIT
  if [[ $tier == TestCategory=Slow ]]; then need_slow_test_tools; fi
  RunAnalyzers=false phase "compiling to native code" build_if_older
  # At normal priority, they would disturb the real-time tests.
  can_lower_priority || wait "$in_memory" || status=$?
  run_group "$results" real-time "$tier&TestCategory!=InMemory${filter:+&($filter)}" "${arguments[@]}" || status=$?
  if can_lower_priority; then
    # On a busy machine, idle priority would starve them. .NET gives it to each new thread again, so this repeats.
    while [[ -n $(jobs -rp) ]]; do
      for_background_processes chrt --all-tasks --other --pid 0
      sleep 2
    done
    wait "$in_memory" || status=$?
  fi

  print_slowest "$results"
  echo "== Took $((SECONDS / 60)) min $((SECONDS % 60)) s, build included"
  if [[ $tier != TestCategory=Slow ]]; then
    echo "Left out: most random seeds, long and loaded scenarios with real processes, upgrades, chaos, planted bugs, timed fuzzing, Chromium,"
    echo "systemd, containers and packaging. './build.sh test --slow' runs them."
  fi
  skips "$results" | sed '1i == The skipped tests'
  if [[ -n ${KVD_ALLOWED_SKIPS:-} ]]; then
    skips "$results" | { grep -vEf <(grep -vE '^(#|$)' "$KVD_ALLOWED_SKIPS") || true; } |
      sed 's/.*/failed by skipping & (0ms)/' > "$results/skips.log"
    unexpected=$(wc -l < "$results/skips.log")
  fi
  print_failures "$results"
  passed=$(count "$results" succeeded)
  echo "$passed passed, $(($(count "$results" failed) + unexpected)) failed"
  if [[ $status == 0 && ($passed == 0 || $unexpected != 0) ]]; then status=1; fi
  return "$status"
}

# Tests of real processes run the kvd that is built along: slower than a native one, but there in seconds.
quick() {
  if [[ $# != 1 ]]; then usage >&2; exit 2; fi
  need_sdk
  phase "compiling the tests" dotnet build KvStore.Tests -nologo -v quiet -p:RunAnalyzers=false
  KVD_BINARY=$PWD/KvStore.Daemon/bin/Debug/net10.0/kvd \
    exec dotnet KvStore.Tests/bin/Debug/net10.0/KvStore.Tests.dll --no-ansi --filter "FullyQualifiedName~$1"
}

simulate() {
  need_sdk
  dotnet build KvStore.Tests -c Release -nologo -v quiet
  exec dotnet KvStore.Tests/bin/Release/net10.0/KvStore.Tests.dll simulate "$@"
}

chaos() {
  build_if_older
  dotnet build KvStore.Tests -c Release -nologo -v quiet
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
  dotnet build KvStore.Tests -c Release -nologo -v quiet
  exec dotnet KvStore.Tests/bin/Release/net10.0/KvStore.Tests.dll --no-ansi --filter FullyQualifiedName~KvStore.Tests.Fuzzing.FuzzTests.A_decoder
}

bench() {
  local what=${1:-}
  need_sdk
  case $what in
    micro | engine) ;;
    peers | workloads | coordination)
      need_peers
      build_if_older
      ;;
    http)
      need_peers
      need wrk wrk
      build_if_older
      ;;
    cluster | hostile | moves) build_if_older ;;
    *) usage >&2; exit 2 ;;
  esac
  dotnet build KvStore.Bench -c Release -nologo -v quiet
  unset DOTNET_TieredPGO
  KVD_BINARY=$PWD/out/kvd exec dotnet KvStore.Bench/bin/Release/net10.0/KvStore.Bench.dll "$@"
}

format() {
  need_sdk
  case ${1:-} in
    '') dotnet format kvstore.sln ;;
    # Each build enforces the analyzers and the style rules, and StyleTests checks the order of imports.
    --verify) dotnet format whitespace . --folder --verify-no-changes --exclude out '**/bin' '**/obj' ;;
    *) usage >&2; exit 2 ;;
  esac
}

lint_clients() {
  need mypy --no-install-recommends mypy
  need flake8 --no-install-recommends flake8
  need tsc --no-install-recommends node-typescript
  mypy --strict --python-version 3.9 --cache-dir /dev/null packaging/clients/kvd.py
  flake8 --max-line-length 120 packaging/clients/kvd.py
  tsc --project packaging/clients
  say "mypy, flake8 and tsc passed the clients"
}

# Checks every file that has a sh or bash shebang, the Python and Node clients, and the one project that 'test' does not build.
lint() {
  need shellcheck shellcheck
  local file scripts=()
  while IFS= read -r -d '' file; do
    if head -c 80 "$file" | head -n 1 | grep -aqE '^#!.*[/ ](ba)?sh\b'; then scripts+=("$file"); fi
  done < <(find . \( -name .git -o -name out -o -name bin -o -name obj \) -prune -o -type f ! -name '*.cs' -print0)
  shellcheck "${scripts[@]}"
  say "shellcheck passed ${#scripts[@]} scripts"
  lint_clients
  need_sdk
  dotnet build KvStore.Bench -c Release -nologo -v quiet
}

package() {
  if [[ $* != '' && $* != --client ]]; then usage >&2; exit 2; fi
  need_sdk
  packaging/build-nuget.sh out/nuget
  say "built KvStore.Client and KvStore.Client.Hosting in out/nuget"
  if [[ $* == --client ]]; then return; fi
  need_package_tools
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
  need_rpm_tools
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
  bench) bench "$@" ;;
  format) format "$@" ;;
  lint) lint ;;
  package) package "$@" ;;
  image) image "$@" ;;
  release) release ;;
  clean) clean ;;
  help | -h | --help) usage ;;
  *) usage >&2; exit 2 ;;
esac
