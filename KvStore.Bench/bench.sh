#!/usr/bin/env bash
# The verb 'bench', which installs the peers of a benchmark, and runs it. build.sh sources it.

bench() {
  local what=${1:-}
  need_sdk
  case $what in
    micro | engine) ;;
    coordination)
      need_peers
      need python3 python3
      need_node
      if [[ $(id -u) == 0 ]]; then need_emulation_tools; fi
      build_if_older
      ;;
    peers | workloads)
      need_peers
      if [[ $what == peers ]]; then need_valkey; fi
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
  KVD_BINARY=$PWD/out/kvd exec dotnet KvStore.Bench/bin/Release/net11.0/KvStore.Bench.dll "$@"
}
