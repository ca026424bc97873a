#!/usr/bin/env bash
# Prints the DOTNET_ROOT that a managed kvd needs, because the SDK may be installed anywhere.
set -euo pipefail
dirname "$(dirname "$(dotnet --list-runtimes | sed -nE '$s/.*\[(.*)\]$/\1/p')")"
