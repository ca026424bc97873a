#!/usr/bin/env bash
# Runs 'dotnet build' or 'dotnet publish' quietly, with the compilers' runtime set for throughput.
# kvd reads the same variables, so they must not reach the programs under test.
# usage: packaging/compile.sh VERB [ARGUMENT...]
set -euo pipefail

# The compilers exit too soon to gain from dynamic PGO, and they need throughput, not short pauses.
export DOTNET_TieredPGO=0 DOTNET_gcConcurrent=0 DOTNET_GCDynamicAdaptationMode=0
# Each processor has a heap. Together, they allocate 512 MiB between two collections.
DOTNET_GCgen0size=$(printf %x $((512 * 1024 * 1024 / $(nproc))))
export DOTNET_GCgen0size
# The analyzers take much of a build's time, so only './build.sh lint' turns them on.
export RunAnalyzers=false
exec dotnet "$@" -nologo -v quiet
