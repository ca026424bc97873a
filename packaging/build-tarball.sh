#!/usr/bin/env bash
# Makes an archive for hosts without dpkg from the files of a Debian package. docs/how-to/install.md says how to install it.
# usage: packaging/build-tarball.sh PACKAGE
set -euo pipefail

package=$(realpath "$1")
here=$(cd "$(dirname "$0")/.." && pwd)
IFS=_ read -r name version architecture <<< "$(basename "$package" .deb)"
folder=$name-$version-$architecture
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

dpkg-deb --extract "$package" "$work/root"
mkdir "$work/$folder"
cd "$work/root"
mv usr/bin/kvd usr/bin/kvctl usr/lib/systemd/system/* etc/kvd/kvd.conf usr/share/doc/kvd/{README.md,CHANGELOG.md,docs,examples,components} usr/share/man "$work/$folder"
mv usr/share/kvd/clients "$work/$folder"
mv usr/share/kvd "$work/$folder/monitoring"
mv etc/needrestart/conf.d/kvd.conf "$work/$folder/needrestart.conf"
mkdir "$work/$folder/completions"
mv usr/share/bash-completion/completions/kvctl "$work/$folder/completions/kvctl.bash"
mv usr/share/zsh/vendor-completions/_kvctl usr/share/fish/vendor_completions.d/kvctl.fish "$work/$folder/completions"
cp "$here/LICENSE" "$work/$folder"

# The bytes depend on nothing but the contents.
tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@${SOURCE_DATE_EPOCH:-0}" -c "$folder" | gzip -9n > "$(dirname "$package")/$folder.tar.gz"
