#!/usr/bin/env bash
# Runs a tier of tests in two groups, and sums up their results. build.sh sources it.

# run_group FOLDER NAME WORKERS FILTER [arguments]: runs the tests that match.
# It leaves NAME.log, the durations (NAME/*.xml) and the CPU times (NAME.cpu) in FOLDER.
run_group() {
  local results=$1/$2 filter=$4
  local settings="<TestOutputXml>$results</TestOutputXml><NumberOfTestWorkers>$3</NumberOfTestWorkers>"
  shift 4
  echo "<RunSettings><NUnit>$settings</NUnit></RunSettings>" > "$results.runsettings"
  # Status 8 means that no test matched, which a filter may cause in one of the groups.
  # Without write-xor-execute, the managed programs of the tests start sooner. Native programs do not read the variable.
  KVD_TEST_COSTS=$results.cpu DOTNET_EnableWriteXorExecute=0 \
    dotnet KvStore.Tests/bin/Release/net11.0/KvStore.Tests.dll --no-ansi --ignore-exit-code 8 \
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

# print_costs FOLDER: leaves the table of all fixtures in FOLDER/costs.txt, and prints the dearest by each measure.
print_costs() {
  find "$1" -name '*.xml' -exec cat {} + |
    sed -nE 's/.*<test-suite type="TestFixture".* classname="([^"]*)".* duration="([0-9]+).*/\1 0 \2/p' |
    cat - "$1"/*.cpu | awk '
      { sub(/^KvStore.Tests./, ""); cpu[$1] += $2; wall[$1] += $3 }
      END { for (name in cpu) printf "%5d %5d  %s\n", cpu[name], wall[name], name }' | sort -rn > "$1/costs.txt" || true
  printf '%s\n' "== The dearest fixtures, in seconds. All are in $1/costs.txt" "  CPU  wall"
  sort -rnu -k 1,1 -k 2,2 <(head -n 15 "$1/costs.txt") <(sort -rn -k 2 "$1/costs.txt" | sed -n 1,15p)
}

# print_failures FOLDER: often only the end of a long run is kept, so this repeats each failure briefly and lists the names last.
print_failures() {
  # The runner ends the line with a duration. Tests print other lines that begin with "failed".
  local failure='^failed [^ ].* \([0-9][0-9dhms ]*\)$'
  grep -q -E "$failure" "$1"/*.log || return 0
  echo "== The failed tests"
  grep -h --no-group-separator -A 12 -E "$failure" "$1"/*.log | cut -c 1-240 | sed 's/^/  /'
  # A CI machine keeps no files.
  local folder
  sed -n 's/.*The logs and the status are in //p' "$1"/*.log | awk '!seen[$0]++ && ++count <= 3' | while read -r folder; do
    { head -v -n 30 "$folder/status.txt"; tail -v -n 12 "$folder"/*.log; } | cut -c 1-240 | sed -n '1,100s/^/  /p' || true
  done
  grep -h -E "$failure" "$1"/*.log | cut -c 1-240
}

# count FOLDER WORD: the sum of the lines "  WORD: N" with which the test runner ends.
count() { awk -v word="$2:" '/^Test run summary/ { seen[FILENAME] } FILENAME in seen && $1 == word { sum += $2 } END { print sum + 0 }' "$1"/*.log; }

# use_managed_kvd CONFIGURATION: the kvd that is compiled with the tests. It runs slower than a native one.
use_managed_kvd() {
  KVD_BINARY=$PWD/KvStore.Daemon/bin/$1/net11.0/kvd
  DOTNET_ROOT=$(packaging/dotnet-root.sh)
  export KVD_BINARY DOTNET_ROOT
}

# Debug symbols take much of the native compiler's time, and are stripped from the executables anyway.
build_for_tests() {
  if is_current; then return; fi
  rm -f out/publish/*.dbg
  build -p:NativeDebugSymbols=false
}

# Ends with the line "N passed, N failed". Fails if a test failed, if none ran, or if the run was cut short.
run_tests() {
  local name=short tier='TestCategory!=Slow' filter='' arguments=()
  while [[ $# != 0 ]]; do
    case $1 in
      --slow) name=slow tier='TestCategory=Slow' ;;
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
  need_or_skip need openssl openssl
  if [[ $name == slow ]]; then export KVD_BINARY=$PWD/out/kvd; else use_managed_kvd Release; fi
  phase "compiling the sources" packaging/compile.sh build KvStore.Tests -c Release
  local results=$PWD/out/tests/$name in_memory status=0 unexpected=0 passed
  rm -rf "$results"
  mkdir -p "$results"

  # Tiers and groups are a category and its negation, so each test runs exactly once. They are not lists of names, because NUnit's adapter
  # may drop a filter of names that selects very many tests, and then runs all of them.
  # The in-memory tests need neither a kvd nor a quiet machine. So they get the CPU time that the rest leaves.
  at_idle_priority run_group "$results" in-memory 3 "$tier&TestCategory=InMemory${filter:+&($filter)}" "${arguments[@]}" &
  in_memory=$!
  # A background job does not see Ctrl-C.
  trap 'for_background_processes kill -KILL' EXIT
  if [[ $name == slow && $filter != TestCategory=InMemory ]]; then
    need_slow_test_tools
    phase "compiling to native code" build_for_tests
  fi
  # At normal priority, they would disturb the real-time tests.
  can_lower_priority || wait "$in_memory" || status=$?
  run_group "$results" real-time 4 "$tier&TestCategory!=InMemory${filter:+&($filter)}" "${arguments[@]}" || status=$?
  if can_lower_priority; then
    # On a busy machine, idle priority would starve them. .NET gives it to each new thread again, so this repeats.
    while [[ -n $(jobs -rp) ]]; do
      for_background_processes chrt --all-tasks --other --pid 0
      sleep 2
    done
    wait "$in_memory" || status=$?
  fi

  print_costs "$results"
  echo "== Took $((SECONDS / 60)) min $((SECONDS % 60)) s, build included"
  if [[ $name == short ]]; then
    echo "Left out: the native executables, almost all tests of real processes, most random seeds, upgrades, chaos, planted bugs,"
    echo "timed fuzzing, Chromium, systemd, containers and packaging. './build.sh test --slow' runs them."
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
