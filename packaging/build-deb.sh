#!/usr/bin/env bash
# Builds the Debian package with dpkg-deb alone.
# usage: packaging/build-deb.sh BINARY OUTPUT_DIRECTORY [RUNNABLE]
# BINARY is the published kvd, with kvctl beside it. RUNNABLE is the same for this host, if BINARY is for another architecture.
# DEBFULLNAME and DEBEMAIL name the maintainer of the package, as for Debian's own tools. The project itself has no address.
set -euo pipefail

here=$(cd "$(dirname "$0")/.." && pwd)
binary=$1
client=$(dirname "$binary")/kvctl
output=$2
maintainer=${DEBFULLNAME:-kvd maintainers}

version=$("$here/packaging/version.sh")
case $(readelf -h "$binary" | sed -n 's/^ *Machine: *//p') in
  *X86-64) architecture=amd64 ;;
  AArch64) architecture=arm64 ;;
  *) echo "$binary is built for an unsupported architecture" >&2; exit 1 ;;
esac

# The package needs the C library whose newest symbol version a binary asks for.
libc=$(readelf -V -W "$binary" "$client" | grep -o 'GLIBC_[0-9.]*' | sort -uV | tail -n 1)
libc=${libc#GLIBC_}

root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
"$here/packaging/stage.sh" "$binary" "$root" "${3:-$binary}"

doc=$root/usr/share/doc/kvd
released=${SOURCE_DATE_EPOCH:-$(stat -c %Y "$here/CHANGELOG.md")}
gzip -9n > "$doc/changelog.gz" << EOF
kvd ($version) unstable; urgency=medium

  * What has changed stands in /usr/share/doc/kvd/CHANGELOG.md.

 -- $maintainer <${DEBEMAIL:-}>  $(date -u -R -d "@$released")
EOF
{
  echo 'Format: https://www.debian.org/doc/packaging-manuals/copyright-format/1.0/'
  echo 'Upstream-Name: kvd'
  echo 'Comment: the file components, beside this one, lists what else is linked into the programs, and its licences.'
  echo
  echo 'Files: *'
  sed -n 's/^Copyright (c) \(.*\)/Copyright: \1/p' "$here/LICENSE"
  echo 'License: Expat'
  sed '1,/^Copyright/d; s/^$/./; s/^/ /' "$here/LICENSE" | sed '1{/^ \.$/d}'
} > "$doc/copyright"
chmod 644 "$doc"/{changelog.gz,copyright}
install -Dm644 "$here/packaging/debian/lintian-overrides" "$root/usr/share/lintian/overrides/kvd"

control=$root/DEBIAN
mkdir "$control"
install -m755 "$here"/packaging/debian/{postinst,prerm,postrm} "$control/"
(cd "$root" && find etc -type f -printf '/%p\n' | sort) > "$control/conffiles"
# In KiB. du would count what the file system here needs for them.
size=$(find "$root" -path "$control" -prune -o -type f -printf '%s\n' | awk '{ size += int(($1 + 1023) / 1024) } END { print size }')
cat > "$control/control" << EOF
Package: kvd
Version: $version
Architecture: $architecture
Maintainer: $maintainer${DEBEMAIL:+ <$DEBEMAIL>}
Section: database
Priority: optional
Depends: libc6 (>= $libc), libssl3 | libssl3t64, adduser
Recommends: age, rclone
Installed-Size: $size
Description: distributed key-value store
 Keys are spread over partitions, each on three nodes. A write is acknowledged
 when it is on a majority of disks (strong), or on the primary's alone (fast),
 and every answer says which of the two was reached.
 .
 This package holds the daemon, kvd, and its command-line client, kvctl.
EOF
(cd "$root" && find . -path ./DEBIAN -prune -o -type f -printf '%P\0' | sort -z | xargs -0 md5sum > DEBIAN/md5sums)

mkdir -p "$output"
package=$output/kvd_${version}_$architecture.deb
dpkg-deb --root-owner-group --build "$root" "$package" > /dev/null
echo "$package"
