#!/usr/bin/env bash
# The verbs 'format' and 'lint'. build.sh sources it.

format() {
  need_sdk
  case ${1:-} in
    '') dotnet format kvstore.sln ;;
    # 'lint' enforces the analyzers and the style rules, and StyleTests checks the order of imports.
    --verify) dotnet format whitespace . --folder --verify-no-changes --exclude out '**/bin' '**/obj' ;;
    *) usage >&2; exit 2 ;;
  esac
}

lint_clients() {
  need_client_linters
  need_client_bundlers
  # Users check the generated file with their own code.
  packaging/bundle-clients.sh out/clients/single
  local sources
  for sources in packaging/clients/kvd out/clients/single/kvd.py packaging/bundle-python.py; do
    mypy --strict --python-version 3.9 --cache-dir /dev/null "$sources"
  done
  flake8 --max-line-length 120 packaging KvStore.Tests/{Processes/Clients,Qualification,Chaos}
  tsc --project packaging/clients
  say "mypy, flake8 and tsc passed the clients"
}

# Checks every file that has a sh or bash shebang, the Python and Node clients, and all C# sources.
lint() {
  need shellcheck shellcheck
  local file scripts=()
  while IFS= read -r -d '' file; do
    if head -c 80 "$file" | head -n 1 | grep -aqE '^#!.*[/ ](ba)?sh\b'; then scripts+=("$file"); fi
  done < <(find . \( -name .git -o -name out -o -name bin -o -name obj \) -prune -o -type f ! -name '*.cs' -print0)
  shellcheck --external-sources "${scripts[@]}"
  say "shellcheck passed ${#scripts[@]} scripts"
  lint_clients
  need_sdk
  local project
  for project in KvStore.Tests KvStore.Bench; do
    phase "analyzing $project and what it uses" packaging/compile.sh build "$project" -c Release -p:RunAnalyzers=true
  done
}
