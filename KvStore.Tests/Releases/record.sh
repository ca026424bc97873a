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

# shellcheck source=KvStore.Tests/Releases/recording.sh
source "$target/../recording.sh"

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
