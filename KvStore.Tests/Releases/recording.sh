#!/usr/bin/env bash
# Runs the nodes of a recording, and writes records to them. record.sh and record-levels.sh source it, inside their
# namespaces. They set kvd, port, target and work.
# shellcheck disable=SC2154

pids=()
trap 'kill -9 "${pids[@]}" 2> /dev/null || true; rm -rf "$work"' EXIT
cd "$work" || exit
ip link set lo up
hostname localhost
cat /proc/sys/kernel/random/uuid > boot_id
mount --bind boot_id /proc/sys/kernel/random/boot_id

# Small sizes, so that a few megabytes cause flushes, compactions and recycled segments.
export KVD_STORAGE__MEMTABLE=1MiB KVD_STORAGE__WAL_SEGMENT=1MiB KVD_STORAGE__WAL_RETENTION=2MiB KVD_REPLICATION__TIMEOUT=3s

address() { echo "127.0.0.1:$((port + 10 * $1))"; }
http() { echo "127.0.0.1:$((port + 10 * $1 + 1))"; }
api() { echo "127.0.0.1:$((port + 10 * $1 + 2))"; }
etcd() { echo "127.0.0.1:$((port + 10 * $1 + 3))"; }
# gateway PATH JSON
gateway() { curl -fsS "http://$(etcd 1)/v3/$1" -d "$2"; }
ctl() { "$kvd" ctl --endpoints "$work/n1/kvd.sock" --timeout 20s "$@"; }
put() { ctl put --strong "$@" > /dev/null; }
# The write must fail with the status of a condition that does not hold.
refused() { [[ $(put "$@" 2> /dev/null || echo $?) == 4 ]]; }
revision() { ctl get --quorum --json "$1" | jq -r ".$2"; }

await() {
  for _ in $(seq 200); do
    if "$@" > /dev/null 2>&1; then return; fi
    sleep 0.2
  done
  echo "record.sh: this did not succeed in time: $*" >&2
  exit 1
}

start() {
  "$kvd" run --config /dev/null --name "n$1" --data-dir "$work/n$1" --listen "$(address "$1")" --http "$(http "$1")" \
    --api "$(api "$1")" --etcd "$(etcd "$1")" >> "n$1.log" 2>&1 &
  pids[$1]=$!
  await curl -fs "http://$(http "$1")/livez"
}

# stop NODE SIGNAL
stop() {
  kill "-$2" "${pids[$1]}"
  wait "${pids[$1]}" 2> /dev/null || true
  unset "pids[$1]"
}

# form SIZE
form() {
  local invitation node
  for node in $(seq "$1"); do await test -S "n$node/kvd.sock"; done
  invitation=$(ctl cluster init --size "$1" --secured --partitions 16 --json | jq -r .invitation)
  for node in $(seq 2 "$1"); do "$kvd" ctl --endpoints "$work/n$node/kvd.sock" cluster join <<< "$invitation" > /dev/null; done
  await ctl cluster status
  ctl token create anybody --all-keys > /dev/null
  ctl token create tables --prefix tables/ > token.txt
  ctl token create reader --prefix own/ > reader.txt
  ctl token update reader --read-prefix tables/ > /dev/null
  # By default, the manual changes would expire after a week.
  ctl history enable --manual --for 800000h > /dev/null
}

# pack ARCHIVE FILE...: the content of the excluded files means nothing.
pack() {
  tar --sort=name --owner=0 --group=0 --numeric-owner --exclude={BALLAST,reserve,spare.wal,filling.wal,kvd.sock} \
    -c "${@:2}" | gzip -9n > "$target/$1"
}

# The key "a" gets the etcd revisions 2 to 4, and the history is compacted at 3.
write_history() {
  local value
  for value in MQ== Mg== Mw==; do gateway kv/put "{\"key\":\"YQ==\",\"value\":\"$value\"}" > /dev/null; done
  gateway kv/compaction '{"revision":3}' > /dev/null
}

# A lock, and the etcd lease 7 with the key "b" at revision 5. A snapshot has neither.
write_leases() {
  curl -fsS -X POST -d holder "http://$(api 1)/v1/locks/lock?ttl=30d" > /dev/null
  gateway lease/grant '{"ID":7,"TTL":2592000}' > /dev/null
  gateway kv/put '{"key":"Yg==","value":"MQ==","lease":7}' > /dev/null
  ctl get --quorum --json lock '{etcd}b' > leased.jsonl
}

# write_key_history NAME: a baseline, puts, a deletion, an expiry and a purge under the policy of "versioned/".
write_key_history() {
  put "versioned/$1/baseline" second
  put "versioned/$1/changed" first
  put "versioned/$1/changed" second --ttl 800000h
  put "versioned/$1/deleted" first
  ctl delete --strong "versioned/$1/deleted" > /dev/null
  put "versioned/$1/purged" secret
  put "versioned/$1/purged" public
  ctl history purge "versioned/$1/purged" > /dev/null
}

# write_manual_history NAME: a manual deletion of a program's record, and a sync with a message.
write_manual_history() {
  KVCTL_MANUAL=false put "manual/$1/deleted" first
  ctl delete --strong "manual/$1/deleted" > /dev/null
  put "manual/$1/synced/key" first
  mkdir -p synced
  printf second > synced/key
  ctl sync synced "manual/$1/synced/" --message "a note in $1" > /dev/null
}

# write_undo NAME: one command replaces a record of a program, and creates another. undo-NAME.txt gets its id.
write_undo() {
  KVCTL_MANUAL=false put "undo/$1/REPLACED" first
  printf 'REPLACED=second\nCREATED=second\n' | ctl import --format env --prefix "undo/$1/" - > /dev/null
  ctl history show "undo/$1/CREATED" --json | jq -ser 'map(.change_id // empty)[0]' > "undo-$1.txt"
}

write_fallback_file() {
  put service/DB saved
  ctl token create service --role read --prefix service/ > service.txt
  "$kvd" ctl --endpoints "$(address 1)" --token-file service.txt exec --env service/ --fallback service.fallback -- true
  test -s service.fallback
}

copy_backups() {
  RCLONE_CONFIG=/dev/null RCLONE_CONFIG_VAULT_TYPE=alias RCLONE_CONFIG_VAULT_REMOTE=$work/remote \
    ctl snapshot copy --track --keep 7 backups vault: > /dev/null
}

# Adds a restore point to the chain in "backups", and notes its time and its records.
save_increment() {
  mkdir -p backups points
  ctl snapshot save --incremental backups > /dev/null
  sleep 0.1
  ctl scan --quorum --json > "points/$(date -u +%FT%T.%3NZ)"
}

# Values of 300 KB that compress well.
fill() {
  local i
  for i in $(seq "$1" "$2"); do { yes "value $i" || true; } | head -c 300000 | put "large/$((i % 12))" -; done
}

# Writes of every kind, under a prefix.
write_all() {
  local key
  for key in plain replaced deleted by-version by-revision kept; do put "$1/$key" "first $1"; done
  put "$1/empty" ''
  put "$1/expires" later --ttl 800000h
  put "$1/expired" soon --ttl 1ms
  put --key-base64 --value-base64 "$(printf '%s/\0\377' "$1" | base64)" AP8K
}

# Changes the records of write_all.
change_all() {
  put "$1/replaced" second
  ctl delete --strong "$1/deleted" > /dev/null
  put "$1/deleted" 'absent after a delete' --if-absent
  ctl delete --strong "$1/deleted" --if-version "$(revision "$1/deleted" version)" > /dev/null
  put "$1/expired" 'absent after its expiry' --if-absent
  put "$1/by-version" second --if-version "$(revision "$1/by-version" version)"
  put "$1/by-revision" second --if-version "$(revision "$1/by-revision" revision)"
  refused "$1/kept" wrong --if-absent
  refused "$1/kept" wrong --if-version 99.1
  refused "$1/never" wrong --if-version 1.1
}
