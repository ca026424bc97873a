#!/usr/bin/env bash
# Records what a release stores and offers, for the tests in this folder (docs/reference/compatibility.md).
# usage: record.sh COMMIT KVD    KVD is the build of COMMIT, with its kvctl beside it.
# It needs curl, git, iproute2, jq, python3, rclone and user namespaces.
set -euo pipefail

# In namespaces of their own, the nodes find their ports free, and store no name or boot id of this host.
if [[ $1 != --inside ]]; then exec unshare --map-root-user --net --uts --mount "$0" --inside "$@"; fi
shift

target=$(realpath "$(dirname "$0")")/$1
kvd=$(realpath "$2")
kvctl=$(dirname "$kvd")/kvctl
port=17400
work=$(mktemp -d)
mkdir -p "$target"
for file in KvStore.Tests/Processes/Clients/{scenarios.{py,mjs},examples.py}; do
  git -C "$target" show "$1:$file" > "$target/${file##*/}"
done

# copy_from_guide PAGE NAME: the fenced block that has the comment "# NAME".
copy_from_guide() {
  git -C "$target" show "${target##*/}:docs/how-to/$1" | awk -v comment="# $2" '
    /^```/ { if (found) printf "%s", block; block = found = ""; next }
    { block = block $0 "\n"; if ($0 == comment) found = 1 }' > "$target/$2"
  test -s "$target/$2"
}
copy_from_guide configure-a-service.md shop.service
git -C "$target" show "$1:docs/how-to/deploy-a-change.md" |
  sed -n 's/^\$ kvctl sync /kvctl sync /p' > "$target/deploy.sh"
test -s "$target/deploy.sh"

pids=()
trap 'kill -9 "${pids[@]}" 2> /dev/null || true; rm -rf "$work"' EXIT
cd "$work"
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

# Prints each command below the given one, and its options.
commands() {
  local program=$1 help child
  shift
  local call=("$kvd")
  if [[ $program == kvctl ]]; then call+=(ctl); fi
  help=$("${call[@]}" "$@" --help)
  echo "command $program $*" | sed 's/ $//'
  sed -nE 's/^  (-[-a-z0-9?]+(, -[-a-z0-9?]+)*).*/\1/p' <<< "$help" | tr -d , | tr ' ' '\n' | sed "s|^|flag $program $* |" | tr -s ' '
  # Sections that list commands have any title but these.
  awk '/^[^ ]/ { listed = NR > 1 && !/^(Usage|Description|Arguments|Options|Exit|Example|Environment)/ } listed && /^  [a-z]/ { print $1 }' <<< "$help" | sort -u | while read -r child; do
    commands "$program" "$@" "$child"
  done
}

# Prints the path and the type of each field of each JSON document.
fields() {
  local name
  for name in $({ "$kvd" ctl schema --help; "$kvd" ctl schema none 2>&1 || true; } | grep -oE 'kvd\.[-a-z]+/[0-9]+' | sort -u); do
    "$kvd" ctl schema "$name" | jq -r --arg name "$name" '
      def plain: if .anyOf then .anyOf[0] else . end;
      def walk($path): plain | (.properties // {} | to_entries[] | ($path + "." + .key) as $field | .value
        | "field \($name) \($field) \(plain | .type // (if .enum then "string" else "boolean" end))", walk($field)), (.items // empty | walk($path + "[]"));
      walk("")'
  done
}

surface() {
  commands kvd
  commands kvctl
  fields
  "$kvd" check-config --config /dev/null | awk '$2 == "=" { print "setting", $1 }'
  curl -fs "http://$(http 1)/metrics" | awk '$2 == "TYPE" { print "metric", $3 }'
  curl -fs "http://$(http 1)/metrics" | jq -Rr 'capture("^(?<name>\\w+)\\{(?<labels>.*)\\}") | "label \(.name) \(.labels | scan("(\\w+)=\"")[0])"'
  curl -fs "http://$(api 1)/v1/openapi.json" | jq -r '.paths | to_entries[] | .key as $path | .value | to_entries[]
    | "api \(.key) \($path)" as $route | $route, (.value.parameters // [] | .[] | "\($route) \(.name)")'
  local route
  for route in / /metrics /livez /readyz /clusterz /status.json; do
    if [[ $(curl -s -o /dev/null -w '%{http_code}' "http://$(http 1)$route") != 404 ]]; then echo "route $route"; fi
  done
}

repair_n6() {
  ctl cluster rebuild && ctl cluster ring --json | jq -e '.nodes[] | select(.name == "n6") | .absent and .replicas == 0'
}

n6_is_stale() { [[ $(grep -c 'keeps its stale replica' n6.log) == 8 ]]; }

# A second cluster has two teams in two zones, of which one is preferred. n6 is absent, and its replicas are stale.
record_sites() {
  local node prefix port=17500
  rm -r n1 n2 n3
  for node in 1 2 3 4; do KVD_NODE__ZONE=berlin start "$node"; done
  for node in 5 6; do KVD_NODE__ZONE=paris start "$node"; done
  form 6
  ctl cluster rebalance --prefer-zone berlin --regroup > /dev/null
  for prefix in a b c; do write_all "$prefix"; done
  stop 6 KILL
  await repair_n6
  for prefix in a b c; do change_all "$prefix"; done
  start 6
  await n6_is_stale
  stop 6 TERM
  ctl scan --quorum --json > records.jsonl
  ctl cluster ring --json > ring.json
  for node in 1 2 3 4 5; do stop "$node" KILL; done
  pack sites.tar.gz n{1..6} records.jsonl ring.json
}

# service NAME ARGUMENT...: runs kvctl as the unit NAME.service. Without TLS, capture.py can read its frames.
service() {
  echo "0::/$1.service" > "$1.cgroup"
  (
    mount --bind "$1.cgroup" "/proc/$BASHPID/cgroup"
    exec "$kvctl" --endpoints "$(address 1)" "${@:2}"
  ) > "$1.log" 2>&1 &
  pids+=($!)
}

# shop NAME OPTION...: a service that crashes with PORT=bad, and otherwise ends with its kvctl.
shop() { service "$1" exec --restart-on-change "${@:2}" -- ./shop; }

# is_in_state NAME STATE
is_in_state() {
  { ctl services --json || true; } |
    jq -e --arg unit "$1.service" --arg state "$2" 'any(.services[]; .service == $unit and .state == $state)'
}

# A service proves PORT=proven. Then plain exec saves PORT=untried beside it.
write_fallback_files() {
  local command=("$kvctl" --endpoints "$(address 1)" --token-file shop.txt exec --env '{shop}/saved/')
  command+=(--fallback shop.fallback)
  put '{shop}/saved/PORT' proven
  ctl token create shop --role read --prefix '{shop}/saved/' > shop.txt
  # A program that ends by itself leaves no FILE.command.
  "${command[@]}" --restart-on-change --trial 100ms -- sleep 60 &
  pids[4]=$!
  await test -s shop.fallback.command
  stop 4 TERM
  put '{shop}/saved/PORT' untried
  "${command[@]}" -- true
  test -s shop.fallback.state
  test -s shop.fallback.untried
  test -s shop.fallback.command
}

# Each service reaches the state of its name. "outdated" reports "current", but for records that have changed since.
run_services() {
  local name
  for name in env more rejected behind outdated; do put "{shop}/$name/PORT" 1; done
  put '{shop}/env/HOST' db
  shop trial --env '{shop}/env/' --trial 1h
  shop current --env '{shop}/env/' --env '{shop}/more/' --trial 100ms
  shop unsaved --env '{shop}/env/' --trial 100ms --fallback missing/fallback
  shop rejected --env '{shop}/rejected/' --trial 1s --fallback rejected.fallback
  shop behind --env '{shop}/behind/' --trial 100ms
  service key watch --key '{shop}/env/PORT' -- true
  for name in current unsaved rejected behind key; do await is_in_state "$name" current; done
  put '{shop}/rejected/PORT' bad
  ctl delete --strong '{shop}/behind/PORT' > /dev/null
  for name in trial rejected behind; do await is_in_state "$name" "$name"; done

  # After this time, the nodes' answers are complete. The rest must take less, or a service would be silent.
  sleep 15
  shop outdated --env '{shop}/outdated/' --trial 100ms
  await is_in_state outdated current
  kill -STOP "${pids[-1]}"
  put '{shop}/outdated/PORT' 2
  service stopped exec --restart-on-change --env '{shop}/env/' -- sleep 0.5
  wait $! && unset 'pids[-1]'
  service exited exec --restart-on-change --env '{shop}/env/' -- timeout 0.5 sleep 1
  wait $! || unset 'pids[-1]'
  for name in stopped exited; do await is_in_state "$name" "$name"; done
}

# A third cluster has services. Their digests name revisions, so their reports are stored with its data.
record_services() {
  local node index port=17600
  rm -r n{1..6}
  for node in 1 2 3; do start "$node"; done
  form 3
  # shellcheck disable=SC2016
  printf '%s\n' '#!/bin/sh' '[ "$PORT" != bad ] || exit 3' 'exec tail --pid="$PPID" -f /dev/null' > shop
  chmod +x shop
  python3 "$target/../capture.py" > frames.txt &
  pids[4]=$!
  await test -s frames.txt
  run_services
  for index in "${!pids[@]}"; do if ((index > 4)); then stop "$index" KILL; fi; done

  # The last reports reach all nodes.
  sleep 1
  "$kvctl" --endpoints "$(address 1)" services '{shop}/' --json > services.json || [[ $? == 10 ]]
  await grep -q ^reply frames.txt
  stop 4 TERM
  write_fallback_files
  for node in 1 2 3; do stop "$node" KILL; done
  cp frames.txt services.json "$target"
  pack services.tar.gz n{1..3} shop.{txt,fallback,fallback.state,fallback.untried,fallback.command}
}

for node in 1 2 3; do start "$node"; done
form 3

# These records end up in tables. n3 misses so much that it needs snapshots.
write_history
write_all tables
write_all changed-in-tables
write_all changed-in-log
put versioned/tables/baseline first
put versioned/log/baseline first
ctl history enable versioned/ --for 800000h > /dev/null
write_key_history tables
write_manual_history tables
write_undo tables
write_fallback_file
save_increment
stop 3 TERM
fill 1 12
change_all changed-in-tables
fill 13 24
start 3
await ctl cluster status
fill 25 30
save_increment
# The remote never gets the third restore point.
copy_backups
surface > surface.txt

# These are only in the logs, and n3 never gets them.
stop 3 TERM
write_all log
change_all changed-in-log
change_all log
write_key_history log
write_manual_history log
write_undo log
save_increment
ctl history show --prefix versioned/ --json > key-history.json
ctl history show --prefix manual/ --json > manual-history.json
ctl scan --quorum --json > records.jsonl
ctl snapshot save saved.snapshot > /dev/null
cp saved.snapshot "$target/saved.snapshot"
write_leases

# Only the primary has the last write, and no node stops cleanly.
for tag in $(seq 100); do
  if [[ $(ctl explain "fast/$tag" --json | jq -r .primary) == n1 ]]; then break; fi
done
stop 2 KILL
ctl put --fast "fast/$tag" 'only on the primary' > /dev/null
ctl get --local --json "fast/$tag" > fast.jsonl
stop 1 KILL

"$kvd" storage inspect n1 --json | jq -r 'paths | select(last | type == "string") | "storage " + (map(if type == "number" then "[]" else "." + . end) | join(""))' >> surface.txt
LC_ALL=C sort -u surface.txt > "$target/surface.txt"

pack data.tar.gz n1 n2 n3 records.jsonl fast.jsonl leased.jsonl token.txt {key,manual}-history.json backups points remote \
  reader.txt undo-{tables,log}.txt service.{txt,fallback}
record_sites
record_services
ls -l "$target"
