#!/usr/bin/env bash
# Lists what is linked into kvd and kvctl as a CycloneDX document (SBOM): the packages, and the runtimes of .NET and ASP.NET Core.
# usage: packaging/components.sh [--notices]    (--notices: their copyrights and licences as text, which must go with every copy)
set -euo pipefail
cd "$(dirname "$0")/.."

# The last build has written it. kvctl uses no package that kvd lacks.
assets=KvStore.Daemon/obj/project.assets.json
packages=$(jq -r '.packageFolders | keys[0]' "$assets")
version=$(packaging/version.sh)

# The native compiler comes with the runtimes, and has their version.
compiler=Microsoft.DotNet.ILCompiler
runtime=Microsoft.NETCore.App.Runtime
kestrel=Microsoft.AspNetCore.App.Runtime

# NAME VERSION of each package that has code, and of the compiler.
linked() {
  jq -r --arg compiler "$compiler" '
    .targets["net11.0"] | to_entries[]
    | select(.value.type == "package" and ((.value.runtime // {} | keys | any(endswith(".dll"))) or (.key | startswith("\($compiler)/"))))
    | .key | sub("/"; " ")
  ' "$assets"
}

folder_of() { echo "$packages${1,,}/$2"; }

# field ELEMENT NUSPEC
field() { sed -n "s:.*<$1[^>]*>\(.*\)</$1>.*:\1:p" "$2" | head -n 1; }

bill() {
  local name names release nuspec
  while read -r name release; do
    nuspec=$(echo "$(folder_of "$name" "$release")"/*.nuspec)
    names=("$name")
    if [[ $name == "$compiler" ]]; then names=({"$runtime","$kestrel"}.linux-{x64,arm64}); fi
    for name in "${names[@]}"; do
      jq -n --arg name "$name" --arg version "$release" --arg licence "$(field license "$nuspec")" --arg url "$(field licenseUrl "$nuspec")" --arg copyright "$(field copyright "$nuspec")" '{
        type: "library", name: $name, version: $version, purl: "pkg:nuget/\($name)@\($version)", copyright: $copyright,
        licenses: [if $licence != "" then {expression: $licence} else {license: {name: "see the URL", url: $url}} end]
      } + if ($name | startswith("Microsoft.NETCore.App.Runtime")) then {
        # They are updated with the runtime, so its version tells theirs.
        components: [{type: "library", name: "zlib-ng"}, {type: "library", name: "brotli"}]
      } else {} end'
    done
  done < <(linked) | jq -s --arg version "$version" --argjson time "${SOURCE_DATE_EPOCH:-0}" '{
    bomFormat: "CycloneDX", specVersion: "1.5", version: 1,
    metadata: {timestamp: ($time | todate), component: {type: "application", name: "kvd", version: $version, licenses: [{license: {id: "MIT"}}]}},
    components: .
  }'
}

notices() {
  echo "kvd contains these components, and kvctl some of them. Those under the MIT licence have the terms of kvd's own LICENSE, with these copyrights."
  echo
  bill | jq -r '.components[] | .name |= sub("[.]linux-[^.]*$"; "") | "\(.name) \(.version): \(.copyright) (\(.licenses[0] | .expression // .license.url))"' | uniq
  echo
  local release pack
  release=$(linked | sed -n "s/^$compiler //p")
  pack=$(jq -r --arg name "$kestrel" 'first(.project.frameworks[].downloadDependencies[].name | select(startswith($name)))' "$assets")
  sed 's/\r$//' {"$(folder_of "$compiler" "$release")","$(folder_of "$pack" "$release")"}/THIRD-PARTY-NOTICES.TXT
}

case ${1:-} in
  '') bill ;;
  --notices) notices ;;
  *) sed -n 3p "$0" >&2; exit 2 ;;
esac
