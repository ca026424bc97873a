#!/usr/bin/env bash
# Runs the recorded clusters of 0.1.0 to 0.6.0 under 0.7.0, the last release that writes their formats, and never
# finalizes them. Each archive has the nodes, killed, and records.jsonl.
#   level-N   n3 has missed log entries of each kind. n1 and n2 have applied them, and flushed the result
#   removal   level 3, during the automatic removal of the dead n4
#   transfer  level 4, during the replica transfers to the new n4
# usage: record-levels.sh KVD    KVD is the build of 8da78b24. It needs curl, iproute2, jq and user namespaces.
set -euo pipefail

if [[ $1 != --inside ]]; then exec unshare --map-root-user --net --uts --mount "$0" --inside "$@"; fi

target=$(realpath "$(dirname "$0")")/8da78b24
kvd=$(realpath "$2")
port=17400
work=$(mktemp -d)
commits=(none 1092bb26 8182635a 55d85306 131f7b03 6ff31de7 5c2bf47b)

# shellcheck source=KvStore.Tests/Releases/recording.sh
source "$target/../recording.sh"
export KVD_STORAGE__WAL_RETENTION=64MiB KVD_REPLICATION__MOVE_RATE=1MiB

# open_level LEVEL: without the signs of a copy, whose admission would wait for all members.
open_level() {
  local node
  level=$1 port=$(($1 == 1 ? 27400 : 17400))
  rm -rf n[1-4]
  tar -xzmf "$target/../${commits[$1]}/data.tar.gz" n1 n2 n3
  rm -f n?/origin
  for node in 1 2 3; do start "$node"; done
  await ctl cluster status
}

# close_level ARCHIVE NODE...: kills those nodes.
close_level() {
  local node
  for node in "${@:2}"; do stop "$node" KILL; done
  pack "$1.tar.gz" n[1-4] records.jsonl
}

save_records() {
  [[ $({ ctl cluster status --json || true; } | jq .feature_level) == "$level" ]]
  ctl scan --quorum --json > records.jsonl
}

installed() { curl -fs "http://$(http "$1")/metrics" | awk '$1 == "kvd_snapshot_installed_total" { print $2 }'; }

# await_transfer NODE: returns as soon as it has installed another replica.
await_transfer() {
  local before
  before=$(installed "$1")
  while [[ $(installed "$1") == "$before" ]]; do :; done
}

write_coordination() {
  local key
  ctl add entries/counter 5 > /dev/null
  put entries/plain present --if-present --print-old
  curl -fsS -X POST -d holder "http://$(api 1)/v1/locks/entries-lock?ttl=30d" > /dev/null
  ctl lock entries/released -- true
  gateway lease/grant '{"ID":8,"TTL":2592000}' > /dev/null
  gateway lease/grant '{"ID":9,"TTL":2592000}' > /dev/null
  gateway kv/put '{"key":"Yw==","value":"MQ==","lease":8}' > /dev/null
  gateway kv/put '{"key":"ZA==","value":"MQ==","lease":9}' > /dev/null
  gateway lease/revoke '{"ID":9}' > /dev/null
  for key in ZTE= ZTI= ZTM=; do gateway kv/put "{\"key\":\"$key\",\"value\":\"MQ==\"}" > /dev/null; done
  gateway kv/txn \
    '{"success":[{"request_put":{"key":"ZTE=","value":"Mg=="}},{"request_put":{"key":"Zg=="}}]}' > /dev/null
  gateway kv/deleterange '{"key":"ZTI=","range_end":"ZTQ="}' > /dev/null
  gateway kv/compaction '{"revision":7}' > /dev/null
}

# n2 accepts a fast write without a primary, and merges it when n1 is back.
write_detached() {
  stop 1 TERM
  await "$kvd" ctl --endpoints "$work/n2/kvd.sock" put --fast entries/detached merged
  start 1
  await ctl get --quorum entries/detached
}

write_entries() {
  write_all entries
  change_all entries
  put entries/once first --request-id "$(($(date +%s) * 1000 + 600000)):once"
  ctl batch - > /dev/null <<< '[{"op":"put","key":"{b}1","value":"v"},{"op":"delete","key":"{b}2"}]'
  if ((level >= 2)); then write_coordination; fi
  if ((level >= 3)); then
    ctl add entries/counter 1 --max 10 > /dev/null
    put entries/policy/key first
    ctl history enable entries/policy/ --for 800000h > /dev/null
    put entries/policy/key second
    write_key_history entries
    ctl history disable entries/policy/ --yes > /dev/null
  fi
  if ((level >= 4)); then write_manual_history entries; fi
  if ((level >= 5)); then write_undo entries; fi
  write_detached
}

add_n4() {
  start 4
  ctl cluster invite --json | jq -r .invitation |
    "$kvd" ctl --endpoints "$work/n4/kvd.sock" cluster join "$@" > /dev/null
}

for level in 1 2 3 4 5 6; do
  open_level "$level"
  stop 3 TERM
  write_entries
  fill 1 24
  save_records
  close_level "level-$level" 1 2
done

KVD_REPLICATION__DEAD_NODE_TIMEOUT=5s open_level 3
add_n4
await ctl cluster status
save_records
stop 4 KILL
await_transfer 1
close_level removal 1 2 3

open_level 4
write_manual_history transfer
save_records
add_n4 --detach
await_transfer 4
close_level transfer 1 2 3 4
