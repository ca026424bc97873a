#!/usr/bin/env bash
# The scenario of LateNameTests. Each node has its own /etc/hosts, in a mount namespace.
# usage: late-name.sh KVD KVCTL
set -euo pipefail
if [[ $1 != --inside ]]; then exec unshare --net --mount "$0" --inside "$@"; fi
kvd=$2
kvctl=$3
work=$(mktemp -d)
pids=()
trap 'kill -9 "${pids[@]}" || true; wait; tail -n 20 ./*.log >&2; rm -rf "$work"' EXIT
cd "$work"

fail() { echo "late-name.sh: failed: $*" >&2; exit 1; }

await() {
  local end=$((SECONDS + 150))
  until "$@" > /dev/null 2>&1; do
    ((SECONDS < end)) || fail "$*"
    sleep 1
  done
}

# names NODE NUMBER...: the records that this node's resolver has.
names() { printf '127.0.0.1 kv%s.test\n' "${@:2}" > "hosts$1"; }

start() {
  unshare --mount sh -c "mount --bind hosts$1 /etc/hosts && exec \"\$@\"" sh "$kvd" run --config /dev/null \
    --name "n$1" --data-dir "$work/n$1" --listen "0.0.0.0:740$1" --http "127.0.0.1:741$1" --api "0.0.0.0:742$1" \
    "${@:2}" >> "n$1.log" 2>&1 &
  pids[$1]=$!
}

restart() {
  kill "${pids[$1]}"
  wait "${pids[$1]}"
  start "$1"
}

ctl() { "$kvctl" --endpoints "$work/n1/kvd.sock" "$@"; }
is_member() { [[ $(ctl cluster members --json) == *"\"$1\""* ]]; }

# serves NODE NUMBER: the node's certificate has that name, and the node accepts it in the Host header.
serves() { curl -fsS --noproxy '*' -m 30 --cacert ca.pem -o /dev/null "https://kv$2.test:742$1/"; }

ip link set lo up
for node in 0 1 2 3 4; do names "$node" 1 2 3 4; done
printf '%s: files\n' passwd group hosts > nsswitch.conf
mount --bind nsswitch.conf /etc/nsswitch.conf
mount --bind hosts0 /etc/hosts
(umask 077 && ctl cluster new-secret > secret)
export KVD_CLUSTER__MEMBERS=kv1.test:7401,kv2.test:7402,kv3.test:7403 KVD_CLUSTER__SECRET_FILE=$work/secret
export KVD_CLUSTER__PARTITIONS=16 KVD_STORAGE__WAL_SEGMENT=4MiB

# n3 has its name from the list. After its restart, no setting has the name of n4.
for node in 1 2 3; do start "$node"; done
start 4 --advertise kv4.test:7404
await is_member kv4.test:7404
await ctl cluster status
ctl cluster ca > ca.pem
restart 4
await ctl cluster status

for node in 1 2 3 4; do names "$node" 1 2; done
for node in 3 4; do await is_member "127.0.0.1:740$node"; done
for node in 3 4; do serves "$node" "$node" || fail "n$node has lost its name"; done
serves 1 3 || fail "n1 has lost a name of the list"

# An earlier release has not kept the name.
rm n3/lost-name
for node in 3 4; do
  restart "$node"
  await serves "$node" "$node"
  await ctl cluster status
done

# While n2 lacks its record, n4 must stay at the address that works. It tries every 10 s.
for node in 1 3 4; do names "$node" 1 2 3 4; done
names 2 1 2 3
tried=$((SECONDS + 12))
await is_member kv3.test:7403
while ((SECONDS < tried)); do sleep 1; done
if is_member kv4.test:7404; then fail "n4 has taken a name that n2 does not know"; fi
names 2 1 2 3 4
await is_member kv4.test:7404
await ctl cluster status
echo passed
