#!/usr/bin/env bash
# Builds the rpm from the files of the Debian package. The arguments and variables are those of build-deb.sh.
# usage: packaging/build-rpm.sh BINARY OUTPUT_DIRECTORY [RUNNABLE]
# KVD_RPM_PAYLOAD chooses another compression, in the notation of rpm's %_binary_payload.
set -euo pipefail

here=$(cd "$(dirname "$0")/.." && pwd)
binary=$1
output=$2
version=$("$here/packaging/version.sh")
# To rpm, 1.0.0~rc1 is older than 1.0.0, and a hyphen is an error.
version=${version//-/\~}
case $(readelf -h "$binary" | sed -n 's/^ *Machine: *//p') in
  *X86-64) architecture=x86_64 ;;
  AArch64) architecture=aarch64 ;;
  *) echo "$binary is built for an unsupported architecture" >&2; exit 1 ;;
esac
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(stat -c %Y "$here/CHANGELOG.md")}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
"$here/packaging/stage.sh" "$binary" "$root" "${3:-$binary}"

# Distributions with rpm look for these in other places than Debian.
mv "$root"/usr/share/zsh/{vendor-completions,site-functions}
install -d -m755 "$root/usr/share/licenses/kvd"
install -m644 "$here/LICENSE" "$root/usr/share/licenses/kvd"
mv "$root"/usr/share/{doc/kvd/components,licenses/kvd}

macros=(
  "kvd_root $root"
  "kvd_version $version"
  "kvd_maintainer ${DEBFULLNAME:-kvd maintainers}${DEBEMAIL:+ <$DEBEMAIL>}"
  "kvd_date $(LC_ALL=C date -u -d "@$SOURCE_DATE_EPOCH" '+%a %b %d %Y')"
  "_topdir $work"
  "_tmppath $work"
  "_dbpath $work/database"
  "_binary_payload ${KVD_RPM_PAYLOAD:-w6.xzdio}"
  # The programs stay as they were tested: rpm neither strips them nor splits them.
  "__os_install_post %{nil}"
  "debug_package %{nil}"
  "_build_id_links none"
  # The bytes depend on nothing but the contents.
  "_buildhost reproducible"
  "use_source_date_epoch_as_buildtime 1"
  "clamp_mtime_to_source_date_epoch 1"
)
find "$root" -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
HOME=$work TZ=UTC rpmbuild -bb --quiet --target "$architecture-linux" "${macros[@]/#/--define=}" "$here/packaging/rpm/kvd.spec" > /dev/null

mkdir -p "$output"
package=$output/kvd-$version-1.$architecture.rpm
mv "$work/RPMS/$architecture/${package##*/}" "$package"
echo "$package"
