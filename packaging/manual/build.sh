#!/usr/bin/env bash
# Builds the manual as a site with offline search, and fails on a broken link. mdbook and lychee must be in PATH.
# usage: packaging/manual/build.sh OUTPUT_DIRECTORY    (it replaces that directory)
set -euo pipefail

output=$(realpath -m "$1")
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The index has the parts (##), their sections (###) and the pages. The sidebar folds each section.
summary() {
  local page
  printf '%s\n' '[About kvd](README.md)' '[Index](docs/README.md)'
  sed -nE 's|^## (.*)|\n# \1\n|p; s|^### (.*)|- [\1]()|p; t
    s|^(- \[.*\]\()(.*)|  \1docs/\2|; s|docs/\.\./||; /^  - /p' docs/README.md
  echo '- [Decisions]()'
  for page in docs/decisions/*.md; do echo "  - [$(sed -n '1s/^# //p' "$page")]($page)"; done
}

# The pages lie as they do in the sources, so that their links need no change.
mkdir "$work/src"
cp -R README.md CHANGELOG.md LICENSE docs "$work/src"
cp packaging/manual/{manual.css,manual.js} "$work"
sed "s/VERSION/$(packaging/version.sh)/" packaging/manual/book.toml > "$work/book.toml"
summary > "$work/src/SUMMARY.md"

# mdBook only warns of text that it takes for HTML, and then leaves it out.
MDBOOK_LOG=warn mdbook build "$work" 2>&1 | tee "$work/warnings" >&2
[[ ! -s $work/warnings ]] || exit 1
(cd "$work/book" && lychee --offline --include-fragments --no-progress --exclude-path 404.html . >&2)

rm -rf "$output"
mkdir -p "$(dirname "$output")"
mv "$work/book" "$output"
