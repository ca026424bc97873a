#!/bin/bash
# Runs the benchmarks of the manual, and replaces the files in Results. It needs root and a quiet machine.
# Usage: record.sh [NAME.jsonl] [COMMAND...], where NAME.jsonl selects one benchmark, and COMMAND replaces `./build.sh bench`.
set -euo pipefail
cd "$(dirname "$0")/.."
only=
if [[ ${1:-} == *.jsonl ]]; then only=$1; shift; fi
[[ $# != 0 ]] || set -- ./build.sh bench
# The host's OpenSSL configuration may prefer P-384, which triples the cost of a handshake. The default is X25519.
export OPENSSL_CONF=/dev/null
# The rows of a failed or interrupted benchmark stay here.
results=out/results
mkdir -p "$results"

# Debian 12 has etcd 3.4, whose listings are much slower. So this unpacks the packages of Debian 13 into out/etcd, and installs nothing.
unpack_etcd() (
  keyring=/usr/share/keyrings/debian-archive-keyring.gpg
  # shellcheck disable=SC2016
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | sed -n 1p) || true
  [[ -n $mirror ]] || { echo "record.sh: apt knows no Debian mirror. Run apt-get update, or put etcd 3.5 first in PATH" >&2; exit 1; }
  mkdir -p out/etcd/{lists/partial,cache}
  cd out/etcd
  echo "deb [signed-by=$keyring] $mirror trixie main" > sources.list
  own=(-qq -o Dir::Etc::sourcelist="$PWD/sources.list" -o Dir::Etc::sourceparts=- -o Dir::State::lists="$PWD/lists" -o Dir::Cache="$PWD/cache")
  apt-get "${own[@]}" update
  apt-get "${own[@]}" download etcd-server etcd-client
  for package in *.deb; do dpkg -x "$package" .; done
)

version() { "$@" | grep -oE '[0-9]+\.[0-9]+\.[0-9]+' | sed -n 1p; }
if [[ $(version etcd --version 2> /dev/null) != 3.5.* ]]; then
  [[ -x out/etcd/usr/bin/etcd ]] || unpack_etcd
  PATH=$PWD/out/etcd/usr/bin:$PATH
fi

# note_origin FILE: each file keeps the release and the machine of its own run.
note_origin() {
  local origins=KvStore.Bench/Results/origins.tsv cores=cores processor others peers
  if grep -qw hypervisor /proc/cpuinfo; then cores="virtual cores"; fi
  processor=$(LC_ALL=C lscpu | sed -nE 's/\((R|TM)\)//g; s/^Model name: *//p')
  peers="etcd $(version etcd --version)"
  if command -v redis-server > /dev/null; then peers+=", Redis $(version redis-server --version)"; fi
  if grep -q '"valkey"' "KvStore.Bench/Results/$1"; then
    peers+=", Valkey $(PATH=$PATH:out/tools/valkey-server/bin version valkey-server --version)"
  fi
  others=$(grep -v "^$1" "$origins")
  printf '%s\n%s\t%s\t%s\t%s\n' "$others" "$1" "$(packaging/version.sh)" "$(nproc) $cores ($processor)" "$peers" |
    LC_ALL=C sort > "$origins"
}

pages=(docs/explanation/performance.md docs/reference/benchmarks.md)
mapfile -t runs < <(sed -nE 's|^\./build\.sh bench (.*) # ([a-z]+\.jsonl)$|\2 \1|p' "${pages[@]}" | grep "^$only")
[[ ${#runs[@]} != 0 ]] || { echo "record.sh: no benchmark writes $only" >&2; exit 2; }
failed=()
for run in "${runs[@]}"; do
  read -ra words <<< "$run"
  echo "== $run"
  file=$results/${words[0]}
  rm -f "$file"
  # `http` ends with 1 if it misses a goal. It writes its file only after a complete run.
  if "$@" "${words[@]:1}" --json "$file" || [[ ${words[1]} == http && -s $file ]]; then
    cp "$file" KvStore.Bench/Results
    note_origin "${words[0]}"
  else
    failed+=("${words[0]}")
  fi
done

if [[ ${#failed[@]} != 0 ]]; then
  echo "record.sh: these files keep their old results, because their benchmarks have failed: ${failed[*]}" >&2
  exit 1
fi
