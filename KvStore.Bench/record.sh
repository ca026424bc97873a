#!/bin/bash
# Runs the benchmarks of docs/explanation/performance.md, and replaces the files in Results. It needs a quiet machine.
# Usage: record.sh [COMMAND...], where COMMAND replaces `./build.sh bench`.
set -euo pipefail
cd "$(dirname "$0")/.."
[[ $# != 0 ]] || set -- ./build.sh bench
results=$(mktemp -d)
trap 'rm -r "$results"' EXIT

mapfile -t runs < <(sed -nE 's|^\./build\.sh bench (.*) # ([a-z]+\.jsonl)$|\2 \1|p' docs/explanation/performance.md)
for run in "${runs[@]}"; do
  read -ra words <<< "$run"
  echo "== $run"
  file=$results/${words[0]}
  # `http` ends with 1 if it misses a goal. It writes its file only after a complete run.
  "$@" "${words[@]:1}" --json "$file" || [[ ${words[1]} == http && -s $file ]]
done

version() { "$@" | grep -oE '[0-9]+\.[0-9]+\.[0-9]+' | sed -n 1p; }
processor=$(LC_ALL=C lscpu | sed -nE 's/\((R|TM)\)//g; s/^Model name: *//p')
machine=machine
if grep -qw hypervisor /proc/cpuinfo; then machine="virtual machine"; fi
echo "Measured beside etcd $(version etcd --version) and Redis $(version redis-server --version)," \
  "on one $machine with $(nproc) cores ($processor)." > "$results/machine.txt"
cp "$results"/* KvStore.Bench/Results
