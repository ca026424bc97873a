#!/usr/bin/env bash
# Checks what is in the package; with --install (as root, on a machine that has no kvd) also installs, removes and purges it.
# usage: packaging/check-deb.sh PACKAGE [--install]
set -euo pipefail

package=$(realpath "$1")
unpacked=$(mktemp -d)
trap 'rm -rf "$unpacked"' EXIT

fail() { echo "check-deb: $*" >&2; exit 1; }

command -v lintian > /dev/null || fail "lintian is missing: sudo apt-get install -y lintian"
dpkg-deb --raw-extract "$package" "$unpacked"
cd "$unpacked"

for file in usr/bin/{kvd,kvctl}; do
  [[ -x $file && ! -L $file ]] || fail "$file is not an executable file"
  [[ $(readelf -d "$file") =~ Flags:.*\ PIE ]] || fail "$file is not position-independent"
done
[[ $(readelf -h usr/bin/kvctl | grep Machine:) == "$(readelf -h usr/bin/kvd | grep Machine:)" ]] || fail "kvctl and kvd are for different architectures"
for file in usr/lib/systemd/system/kvd{.service,-snapshot-copy.service,-snapshot{,-incremental,-auto}.{service,timer}} \
  etc/kvd/kvd.conf usr/share/kvd/{alerts.yml,board.json,clients/kvd.{py,mjs,d.mts}} \
  usr/share/doc/kvd/{copyright,components,changelog.gz,README.md,docs/operations.md} \
  usr/share/doc/kvd/examples/{{backup,billing,shop,upstreams,web}.service,backup.timer,upstreams,compose.yaml} \
  usr/share/man/man1/kvctl.1.gz usr/share/man/man8/kvd.8.gz usr/share/bash-completion/completions/kvctl \
  usr/share/zsh/vendor-completions/_kvctl usr/share/fish/vendor_completions.d/kvctl.fish; do
  [[ -s $file ]] || fail "$file is missing"
done
# Messages cite operations.md, which leads to the guides and runbooks.
while read -r page; do
  [[ -s usr/share/doc/kvd/docs/$page ]] || fail "docs/operations.md links to $page, which is missing"
done < <(grep -oP '(how-to|runbooks)/[\w-]+\.md' usr/share/doc/kvd/docs/operations.md)
[[ $(cat DEBIAN/conffiles) == $'/etc/kvd/kvd.conf\n/etc/needrestart/conf.d/kvd.conf' ]] || fail "the configuration is not a conffile"
for script in postinst prerm postrm; do
  [[ -x DEBIAN/$script ]] || fail "$script is not executable"
  sh -n "DEBIAN/$script"
done
md5sum --check --quiet DEBIAN/md5sums
# Not through a pipe: grep -q would end before dpkg-deb has written all, which then fails.
[[ $(dpkg-deb --field "$package" Depends) == "libc6 (>= 2."* ]] || fail "the package does not depend on libc6"
[[ $(dpkg-deb --field "$package" Recommends) == "age, rclone" ]] || fail "the package does not recommend age and rclone"
if dpkg-deb --contents "$package" | awk '{ print $2 }' | grep -qvx root/root; then fail "a file does not belong to root"; fi
if find . -path ./DEBIAN -prune -o -type f -perm /022 -print | grep -q .; then fail "a file is writable for others"; fi
# Without DEBEMAIL, the maintainer has no address.
lintian --allow-root --fail-on error --suppress-tags malformed-contact,bogus-mail-host-in-debian-changelog "$package" || fail "lintian found errors"
echo "check-deb: contents are right"

[[ ${2:-} == --install ]] || exit 0
if dpkg -s kvd > /dev/null 2>&1; then fail "kvd is installed on this machine already"; fi
dpkg -i "$package"
kvctl version || fail "kvctl cannot be run"
getent passwd kvd > /dev/null || fail "there is no user kvd"
dpkg -i "$package" # an upgrade to the same version
dpkg -r kvd
[[ ! -e /usr/bin/kvd && ! -e /usr/bin/kvctl ]] || fail "remove left a program behind"
[[ -e /etc/kvd/kvd.conf ]] || fail "remove deleted the configuration"
dpkg -P kvd
[[ ! -e /etc/kvd ]] || fail "purge left /etc/kvd behind"
if systemctl list-unit-files kvd.service --no-legend 2> /dev/null | grep -q .; then fail "purge left the unit behind"; fi
echo "check-deb: installs, upgrades, removes and purges"
