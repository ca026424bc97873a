#!/usr/bin/env bash
# Installs what the parts of a qualification need, and runs them. build.sh sources it.

# Each part has a function prepare_PART. QualifyOptions has the same list.
qualification_parts=(years overload arm64 boot soak)

source KvStore.Tests/Qualification/Hosts/prepare.sh

need_long_lived_clients() {
  need python3 python3
  need etcdctl --no-install-recommends etcd-client
}

prepare_years() {
  need_linker
  need_long_lived_clients
}

prepare_overload() {
  need_linker
  need_emulation_tools
  need go --no-install-recommends golang-go
  [[ -d /usr/share/gocode/src/go.etcd.io/etcd ]] || apt_install --no-install-recommends golang-etcd-server-dev
  if [[ -n ${KVD_BASELINE:-} ]]; then return; fi
  need_package_tools
  need git git
  released_package
}

prepare_soak() { need_long_lived_clients; }

wrong_qualification() { say "$*"; exit 2; }

# qualify [PART...] [--minutes N]
qualify() {
  local arguments=("$@") parts=() part minutes=''
  while [[ $# != 0 ]]; do
    if [[ $1 == --minutes ]]; then
      minutes=${2:-}
      [[ $minutes =~ ^([3-9]|[1-9][0-9]{1,3})$ ]] || wrong_qualification "--minutes needs a number from 3 to 9999"
      shift
    elif [[ $1 != *' '* && " ${qualification_parts[*]} " == *" $1 "* ]]; then
      parts+=("$1")
    else
      wrong_qualification "there is no part '$1'; the parts are: ${qualification_parts[*]}"
    fi
    shift
  done
  if [[ ${#parts[@]} == 0 ]]; then parts=("${qualification_parts[@]}"); fi
  [[ -z $minutes || " ${parts[*]} " == *' soak '* ]] || wrong_qualification "--minutes applies only to soak"
  [[ $(id -u) == 0 ]] || fail "each part runs in its own namespaces: run this as root"
  need_sdk
  need ip iproute2
  need unshare util-linux
  build_if_older
  for part in "${parts[@]}"; do "prepare_$part"; done
  phase "compiling the tests" packaging/compile.sh build KvStore.Tests -c Release
  KVD_BINARY=$PWD/out/kvd exec dotnet KvStore.Tests/bin/Release/net11.0/KvStore.Tests.dll qualify "${arguments[@]}"
}
