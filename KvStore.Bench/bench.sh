#!/usr/bin/env bash
# The verb 'bench', which installs the peers of a benchmark, and runs it. build.sh sources it.

# Valkey, and its usual clients for Python and Node.
need_valkey_clients() {
  need_valkey
  need_from_npm ioredis ioredis@6.2.0
  [[ -x out/tools/redis-py/bin/python3 ]] ||
    micromamba create -y -q -p "$PWD/out/tools/redis-py" --override-channels -c conda-forge redis-py hiredis > /dev/null
  export NODE_PATH=$PWD/out/tools/ioredis/node_modules PATH=$PWD/out/tools/redis-py/bin:$PATH
}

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
      if [[ " $* " == *" calls "* ]]; then need_valkey_clients; fi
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
