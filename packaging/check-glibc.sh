#!/usr/bin/env bash
# Fails if a binary needs a newer glibc than docs/how-to/install.md names. The build host's glibc decides that.
# usage: packaging/check-glibc.sh BINARY...
set -euo pipefail

allowed=GLIBC_2.34

for binary in "$@"; do
  # A version without a number, such as GLIBC_ABI_DT_RELR, sorts last.
  needed=$(readelf -V -W "$binary" | grep -o 'GLIBC_[0-9A-Z_.]*' | sort -uV | tail -n 1)
  if ! printf '%s\n' "$needed" "$allowed" | sort -CV; then
    echo "check-glibc: $binary needs $needed, but a release must run with $allowed. Build it on Debian 12" >&2
    exit 1
  fi
done
