#!/usr/bin/env bash
# Installs the programs that builds, tests and benchmarks need. build.sh sources it.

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
    if [[ -n $(apt-cache search --names-only '^dotnet-sdk-11\.0$') ]]; then
      apt_install dotnet-sdk-11.0
      return
    fi
  fi
  fail "the .NET SDK 11.0 is needed and no package source offers it: https://learn.microsoft.com/dotnet/core/install/linux"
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

# need_python_module MODULE: Debian's package of it, for Debian's Python.
need_python_module() { /usr/bin/python3 -c "import $1" 2> /dev/null || apt_install --no-install-recommends "python3-$1"; }

# Debian's Node is older than the client needs. That of conda-forge comes with npm.
need_node() {
  local version
  version=$(node --version 2> /dev/null) || version=v0
  version=${version%%.*}
  if [[ ${version#v} -ge 26 ]] && command -v npm > /dev/null; then return; fi
  need_from_conda node '>=26' nodejs
  PATH=$PWD/out/tools/node/bin:$PATH
}

# need_from_npm NAME PACKAGE@VERSION...: installs them in out/tools/NAME, and puts their programs first in PATH.
need_from_npm() {
  local prefix=$PWD/out/tools/$1
  shift
  need_node
  if [[ $(cat "$prefix/versions" 2> /dev/null) != "$*" ]]; then
    say "installing with npm: $*"
    npm install --loglevel error --no-audit --no-fund --ignore-scripts --save-exact --prefix "$prefix" "$@" >&2 ||
      fail "npm cannot install $*"
    echo "$*" > "$prefix/versions"
  fi
  PATH=$prefix/node_modules/.bin:$PATH
}

# Another version would generate other bytes, and a release must be reproducible.
need_client_bundlers() {
  need python3 python3
  need_from_npm esbuild esbuild@0.28.2
}

# The host's tsc may not fit these types.
need_client_linters() {
  need mypy --no-install-recommends mypy
  need flake8 --no-install-recommends flake8
  need_from_npm typescript typescript@7.1.2 @types/node@26.6.13
}

# need_or_skip COMMAND...: a failed installation only makes tests skip, which CI does not accept.
need_or_skip() { ("$@") || say "the tests that need it will be skipped"; }

# need_dotnet_tool COMMAND PACKAGE VERSION: out/tools/COMMAND
need_dotnet_tool() {
  [[ -x out/tools/$1 ]] || dotnet tool install --tool-path out/tools "$2" --version "$3" > /dev/null
}

# need_from_conda PROGRAM VERSIONS [PACKAGE]: out/tools/PROGRAM/bin/PROGRAM, from conda-forge.
need_from_conda() {
  [[ ! -x out/tools/$1/bin/$1 ]] || return 0
  command -v micromamba > /dev/null || fail "please install micromamba, or put $1$2 in out/tools/$1/bin"
  micromamba create -y -q -p "$PWD/out/tools/$1" --override-channels -c conda-forge "${3:-$1}$2" > /dev/null
}

# Debian 12's has no S3 server, and uploads in another way.
need_current_rclone() { need_from_conda rclone '>=1.65'; }

# Puts mdBook and the link checker into PATH.
need_manual_tools() {
  need_from_conda mdbook =0.5
  need_from_conda lychee '>=0.23'
  PATH=$PWD/out/tools/mdbook/bin:$PWD/out/tools/lychee/bin:$PATH
}

# For the recipes of the manual. Debian 12 has only old releases.
need_web_frameworks() {
  need_from_npm express express@5.3.0 express-session@1.19.0
  need_from_conda django-admin '>=6.0' django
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
  need_or_skip need_current_rclone
  need_or_skip need_from_conda tofu '>=1.11' opentofu
  need_client_bundlers
  need_or_skip need_client_linters
  need_or_skip need_manual_tools
  need_or_skip need_web_frameworks
  if [[ $(id -u) != 0 ]]; then return; fi
  local tool
  for tool in ip:iproute2 mkfs.ext4:e2fsprogs age chromium curl python3 rclone wget ssh-keygen:openssh-client; do
    need_or_skip need "${tool%:*}" "${tool#*:}"
  done
  for tool in fish zsh; do need_or_skip need "$tool" --no-install-recommends "$tool"; done
  for tool in hatchling pip fastapi uvicorn gevent; do need_or_skip need_python_module "$tool"; done
  [[ -d /usr/share/ca-certificates/mozilla ]] || need_or_skip apt_install ca-certificates
  need_or_skip need dnsmasq --no-install-recommends dnsmasq-base
  need_or_skip need go --no-install-recommends golang-go
  need_or_skip need adduser adduser
  need_or_skip need ansible-playbook --no-install-recommends ansible-core
  need_or_skip need gunicorn --no-install-recommends gunicorn
  need_or_skip need lintian --no-install-recommends lintian
  command -v promtool > /dev/null || need_or_skip apt_install_idle prometheus
  [[ -x /usr/bin/etcd && -x /usr/bin/etcdctl && -x /usr/bin/patroni && -d /usr/lib/python3/dist-packages/etcd && -d /usr/lib/postgresql ]] ||
    need_or_skip apt_install_idle --no-install-recommends etcd-server etcd-client patroni python3-etcd postgresql
  # Patroni's etcd client needs this for TLS, but no package depends on it.
  [[ -d /usr/lib/python3/dist-packages/idna ]] || need_or_skip apt_install python3-idna
  [[ -x /usr/lib/systemd/systemd && -x /usr/sbin/nginx ]] || need_or_skip apt_install_idle systemd nginx
  [[ -x /usr/bin/podman && -x /usr/bin/podman-compose && -x /usr/sbin/runc && -x /usr/lib/podman/aardvark-dns && -x /usr/sbin/iptables ]] ||
    need_or_skip apt_install_idle --no-install-recommends podman podman-compose runc netavark aardvark-dns iptables
}

need_emulation_tools() {
  need ip iproute2
  need mkfs.ext4 e2fsprogs
  need losetup mount
  need unshare util-linux
}

# Its folder comes last in PATH, because it also has a redis-server.
need_valkey() {
  if command -v valkey-server > /dev/null; then return; fi
  need_from_conda valkey-server '>=8'
  PATH=$PATH:$PWD/out/tools/valkey-server/bin
}

need_peers() {
  local missing=()
  command -v etcd > /dev/null || missing+=(etcd-server)
  command -v etcdctl > /dev/null || missing+=(etcd-client)
  command -v redis-server > /dev/null || missing+=(redis-server)
  if [[ ${#missing[@]} != 0 ]]; then apt_install_idle "${missing[@]}"; fi
}
