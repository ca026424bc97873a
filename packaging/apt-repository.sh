#!/usr/bin/env bash
# Adds packages to an apt repository: a directory that any web server can offer. apt believes only what KEY has signed.
# usage: packaging/apt-repository.sh DIRECTORY KEY PACKAGE...    (KEY: a secret key of gpg. It belongs to a person, and to no build host)
set -euo pipefail

directory=$1
key=$2
shift 2
pool=$directory/pool/main/k/kvd
mkdir -p "$pool"
for package in "$@"; do
  published=$pool/$(basename "$package")
  if [[ -e $published ]] && ! cmp -s "$package" "$published"; then
    echo "$published is published already, and differs: give the new one another version" >&2
    exit 1
  fi
  cp "$package" "$pool"
done

cd "$directory"
# What is published stays as it is until everything new is signed.
next=dists/next
rm -rf "$next"
for architecture in amd64 arm64; do
  index=$next/main/binary-$architecture
  mkdir -p "$index"
  apt-ftparchive --arch "$architecture" packages pool > "$index/Packages"
  gzip -9nk "$index/Packages"
done
# No Valid-Until: it would block users when no release is published for a while.
apt-ftparchive -o APT::FTPArchive::Release::Origin=kvd -o APT::FTPArchive::Release::Suite=stable -o APT::FTPArchive::Release::Codename=stable \
  -o APT::FTPArchive::Release::Components=main -o APT::FTPArchive::Release::Architectures='amd64 arm64' release "$next" > Release
gpg --batch --yes --local-user "$key" --clearsign --output "$next/InRelease" Release
mv Release "$next"
gpg --batch --yes --export --output kvd.gpg "$key"
rm -rf dists/stable
mv "$next" dists/stable
