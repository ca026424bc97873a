#!/usr/bin/env bash
# Checks the rpm with rpmlint, and what it says of its files. check-deb.sh checks the files themselves, which are the same.
# usage: packaging/check-rpm.sh PACKAGE
set -euo pipefail

package=$1
database=$(mktemp -d)
trap 'rm -rf "$database"' EXIT

fail() { echo "check-rpm: $*" >&2; exit 1; }

query() { rpm --dbpath "$database" --query --package "$@" "$package"; }

[[ $(query --configfiles) == $'/etc/kvd/kvd.conf\n/etc/needrestart/conf.d/kvd.conf' ]] || fail "the configuration is not marked as such"
[[ $(query --requires) == *'libc.so.6(GLIBC_2.'*'libssl.so.3()(64bit)'* ]] || fail "the package does not require glibc and OpenSSL"
[[ $(query --queryformat '[%{FILEUSERNAME}:%{FILEGROUPNAME}\n]' | sort -u) == root:root ]] || fail "a file does not belong to root"
for script in PREIN POSTIN PREUN POSTUN; do
  query --queryformat "%{$script}\n" | sh -n
done
report=$(HOME=$database rpmlint --config "$(dirname "$0")/rpm/rpmlint.toml" "$package") || fail "rpmlint found errors: $report"
grep ': W: ' <<< "$report" >&2 || true
echo "check-rpm: rpmlint found no errors"
