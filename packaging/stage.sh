#!/usr/bin/env bash
# Installs into ROOT the files that the Debian package and the rpm have in common.
# usage: packaging/stage.sh BINARY ROOT [RUNNABLE]
# BINARY is the published kvd, with kvctl beside it. RUNNABLE is the same for this host, if BINARY is for another architecture.
set -euo pipefail

here=$(cd "$(dirname "$0")/.." && pwd)
binary=$1
root=$2
runnable=$(realpath "${3:-$1}")

share=$root/usr/share
doc=$share/doc/kvd
install -Dm755 "$binary" "$root/usr/bin/kvd"
install -m755 "$(dirname "$binary")/kvctl" "$root/usr/bin/kvctl"
install -Dm644 -t "$root/usr/lib/systemd/system" "$here"/systemd/*
install -Dm644 "$here/packaging/kvd.conf" "$root/etc/kvd/kvd.conf"
install -Dm644 "$here/packaging/needrestart.conf" "$root/etc/needrestart/conf.d/kvd.conf"
install -Dm644 -t "$share/kvd" "$here"/packaging/monitoring/{alerts.yml,board.json}
"$here/packaging/bundle-clients.sh" "$share/kvd/clients"

# Manuals and completions say what this very program does.
kvctl() { "$runnable" ctl "$@"; }
mkdir -p "$share"/man/man{1,8} "$share"/bash-completion/completions "$share"/zsh/vendor-completions "$share"/fish/vendor_completions.d
kvctl help --man | gzip -9n > "$share/man/man1/kvctl.1.gz"
"$runnable" help --man | gzip -9n > "$share/man/man8/kvd.8.gz"
kvctl completion bash > "$share/bash-completion/completions/kvctl"
kvctl completion zsh > "$share/zsh/vendor-completions/_kvctl"
kvctl completion fish > "$share/fish/vendor_completions.d/kvctl.fish"

# The guides lie as they do in the sources, so that their links lead somewhere.
mkdir -p "$doc/docs"
cp -R "$here"/{README.md,CHANGELOG.md} "$doc"
cp -R "$here"/docs/. "$doc/docs"
# The examples are the blocks of the how-tos that begin with their file's name, which the tests run under systemd.
mkdir "$doc/examples"
awk -v examples="$doc/examples" '
  /^```/ { file = ""; head = ""; opened = /^```(ini|sh)$/; next }
  opened && /^#!/ { head = $0 "\n"; next }
  opened && /^# ([a-z-]+\.(service|timer)|\/usr\/local\/bin\/[a-z-]+)$/ { name = $2; sub(/.*\//, "", name); file = examples "/" name; printf "%s", head > file }
  { opened = 0 }
  file { print > file }' "$here"/docs/how-to/*.md
grep -l '^#!' "$doc"/examples/* | xargs chmod +x
cp "$here/packaging/compose.yaml" "$doc/examples"
"$here"/packaging/components.sh --notices > "$doc/components"
chmod -R u=rwX,go=rX "$root"
