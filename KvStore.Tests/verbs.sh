#!/usr/bin/env bash
# The verbs 'quick', 'simulate', 'chaos' and 'fuzz'. build.sh sources it.

quick() {
  if [[ $# != 1 ]]; then usage >&2; exit 2; fi
  need_sdk
  phase "compiling the tests" packaging/compile.sh build KvStore.Tests
  use_managed_kvd Debug
  exec dotnet KvStore.Tests/bin/Debug/net11.0/KvStore.Tests.dll --no-ansi \
    --settings KvStore.Tests/quick.runsettings --filter "FullyQualifiedName~$1"
}

simulate() {
  need_sdk
  packaging/compile.sh build KvStore.Tests -c Release
  exec dotnet KvStore.Tests/bin/Release/net11.0/KvStore.Tests.dll simulate "$@"
}

chaos() {
  build_if_older
  packaging/compile.sh build KvStore.Tests -c Release
  KVD_BINARY=$PWD/out/kvd exec dotnet KvStore.Tests/bin/Release/net11.0/KvStore.Tests.dll chaos "$@"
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
  exec dotnet KvStore.Tests/bin/Release/net11.0/KvStore.Tests.dll --no-ansi \
    --filter FullyQualifiedName~KvStore.Tests.Fuzzing.FuzzTests.A_decoder
}
