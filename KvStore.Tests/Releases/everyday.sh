#!/bin/sh
# What the scripts of the newest release's users do. Change a line only as the changelog tells those users to.
# usage: everyday.sh    Run it in an empty directory.
# KVCTL_ENDPOINTS is the local socket of a new secured cluster.
set -eux
has() { [ "$(kvctl get --quorum "$1")" = "$2" ]; }
exits() {
  expected=$1 status=0
  shift
  "$@" || status=$?
  [ "$status" = "$expected" ]
}
lacks() { exits 3 kvctl get --quorum "$1"; }

kvctl put version 1
answer=$(kvctl put version 2 --json)
[ -n "$answer" ]
exits 4 kvctl put version 3 --if-absent
has version 2
seq 60000 > large
kvctl put list - < large
kvctl put list - < large
kvctl delete list
lacks list
seq 5000 | awk '{ printf "{\"key\":\"catalog/%d\",\"value\":\"%060d\"}\n", $1, $1 }' > catalog.jsonl
kvctl import catalog.jsonl
kvctl import catalog.jsonl
[ "$(kvctl scan catalog/ --quorum --keys-only | wc -l)" = 5000 ]
kvctl token create ci --prefix config/ --prefix version > ci.token
kvctl snapshot save saved.snapshot
kvctl delete version
kvctl snapshot restore saved.snapshot --merge
has version 2

echo A=2 > app.env
kvctl put env/A 1 -q
kvctl lock deploy -- kvctl import app.env --format env --prefix env/
kvctl import app.env --format env --prefix env_
has env/A 2
kvctl put tmp/a 1 -q
kvctl lock cleanup -- kvctl delete --prefix tmp/
kvctl delete --prefix catalog
lacks tmp/a
lacks catalog/1
kvctl put version 3
kvctl snapshot restore saved.snapshot --prefix version --overwrite
has version 2
kvctl token create reader --prefix version > reader.token
mkfifo events
kvctl --token-file reader.token watch version > events 2>&1 &
{
  read -r _
  kvctl token revoke reader
  kill $! 2> /dev/null || true
} < events

kvctl history enable config/
mkdir config
printf 1 > config/a
kvctl sync config config/
printf 2 > config/a
kvctl sync config config/
kvctl --token-file ci.token put config/a 3
kvctl rollback config/a
has config/a 2
kvctl history purge config/a

kvctl --token-file ci.token put version 4 -q
kvctl rollback version
has version 2
kvctl history disable --manual --yes
kvctl put version 5 -q
kvctl sync config unrecorded/
printf 3 > config/a
kvctl sync config unrecorded/ --yes
has unrecorded/a 3
kvctl delete version

kvctl put version 6 --yes
kvctl copy config/ staging/ --yes
has staging/a 2
kvctl token update ci --prefix staging/

printf 4 > config/b
kvctl sync config config/
kvctl copy config/ preview/ --only b
lacks preview/a
kvctl put preview/b 5
kvctl copy config/ preview/ --if-absent
has preview/a 3
has preview/b 5
kvctl token create deploy --prefix staging/ > deploy.token
kvctl token update deploy --add-prefix preview/ --add-read-prefix config/
kvctl token revoke deploy
kvctl snapshot restore saved.snapshot --only-token ci --plan
kvctl token revoke ci --yes
kvctl exec --env preview/ --restart-on-change --trial 100ms -- true
exits 10 kvctl services unused/ --min 3 --ignore-lost --json > services.json
grep -q '"confirmed":false' services.json
kvctl exec --env preview/ --restart-on-change --rolling turn --check true --trial 100ms -- true
exits 10 kvctl services unused/ --service shop
