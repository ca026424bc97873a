#!/usr/bin/env bash
# Builds a container image from kvd, kvctl and the libraries that they use on this machine. It needs no base image, no container engine and no root.
# usage: packaging/build-image.sh BINARY OUTPUT_DIRECTORY    (BINARY is the published kvd for this machine, with kvctl beside it)
set -euo pipefail
umask 022
export LC_ALL=C

here=$(cd "$(dirname "$0")/.." && pwd)
binary=$1
output=$2
version=$("$here/packaging/version.sh")
architecture=$(dpkg --print-architecture)
released=${SOURCE_DATE_EPOCH:-$(stat -c %Y "$here/CHANGELOG.md")}
# The usual id in images without a distribution. Hosts do not give it to a person.
user=65532

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
layout=$work/layout

fail() { echo "build-image: $*" >&2; exit 1; }

# Prints the paths under which the loader finds the libraries. Since 2.34, glibc needs no module to read /etc/hosts or to ask DNS.
libraries() {
  local libc ssl
  libc=$(ldd "$binary" | awk '$1 == "libc.so.6" { print $3 }')
  # The programs load it at run time, so ldd does not list it.
  ssl=$(dirname "$libc")/libssl.so.3
  [[ -e $ssl ]] || fail "$ssl is missing: install libssl3"
  echo "$ssl"
  ldd "$root"/usr/bin/* "$ssl" | awk '/^\t/ && $(NF - 1) ~ /^\// { print $(NF - 1) }'
}

# The package database knows a file of /usr/lib under that name, or under /lib.
package_of() {
  local path
  path=$(realpath "$1")
  { dpkg-query --search "$path" 2> /dev/null || dpkg-query --search "${path#/usr}"; } | sed -n '/^diversion /!s/: .*//p'
}

# Scanners for vulnerabilities read os-release and status.d. The licences must go with every copy.
install_libraries() {
  local library package
  libraries | sort -u > "$work/libraries"
  while read -r library; do
    install -Dm755 "$library" "$root$library"
    package_of "$library"
  done < "$work/libraries" | sort -u > "$work/packages"
  mkdir -p "$root/var/lib/dpkg/status.d"
  while read -r package; do
    dpkg-query --status "$package" > "$root/var/lib/dpkg/status.d/${package%:*}"
    install -Dm644 -t "$root/usr/share/doc/${package%:*}" "/usr/share/doc/${package%:*}/copyright"
  done < "$work/packages"
  install -Dm644 -t "$root/usr/share/common-licenses" /usr/share/common-licenses/{Apache-2.0,GPL-2,LGPL-2.1}
  install -Dm644 -t "$root/etc" /etc/os-release
}

install_files() {
  install -Dm755 -t "$root/usr/bin" "$binary" "$(dirname "$binary")/kvctl"
  install -Dm644 -t "$root/etc/kvd" "$here/packaging/kvd.conf"
  install -Dm644 -t "$root/usr/share/doc/kvd" "$here/LICENSE"
  "$here/packaging/components.sh" --notices > "$root/usr/share/doc/kvd/components"
  printf '%s\n' root:x:0:0::/:/sbin/nologin "kvd:x:$user:$user::/var/lib/kvd:/sbin/nologin" > "$root/etc/passwd"
  printf '%s\n' root:x:0: "kvd:x:$user:" > "$root/etc/group"
  printf '%s\n' 'passwd: files' 'group: files' 'hosts: files dns' > "$root/etc/nsswitch.conf"
  mkdir -p "$root/run" "$root/var/lib"
  mkdir -m 1777 "$root/tmp" "$root/var/tmp"
  mkdir -m 750 "$root/var/lib/kvd"
  # Without systemd, the local socket is in the data directory. kvctl looks for it here.
  ln -s /var/lib/kvd "$root/run/kvd"
}

# The bytes depend on nothing but the contents.
archive() { tar --format=ustar --sort=name --numeric-owner --mtime="@$released" "$@"; }

digest_of() { echo "sha256:$(sha256sum < "$1" | cut -d ' ' -f 1)"; }

# blob TYPE: stores the input, and prints its descriptor.
blob() {
  local digest
  cat > "$work/blob.$1"
  digest=$(digest_of "$work/blob.$1")
  jq -cn --arg type "application/vnd.oci.image.$1" --arg digest "$digest" --argjson size "$(stat -c %s "$work/blob.$1")" \
    '{mediaType: $type, digest: $digest, size: $size}'
  mv "$work/blob.$1" "$layout/blobs/${digest/://}"
}

# Healthcheck is Docker's extension. It reads one key from a majority, so it fails while this node cannot serve, and not when another node is down.
configuration() {
  jq -cn --arg architecture "$architecture" --arg version "$version" --arg user "$user:$user" --argjson time "$released" \
    --arg layer "$(digest_of "$work/layer.tar")" '1000000000 as $second | {
    created: ($time | todate), architecture: $architecture, os: "linux",
    config: {
      User: $user,
      Env: ["PATH=/usr/bin"],
      Entrypoint: ["/usr/bin/kvd"],
      Cmd: ["run"],
      WorkingDir: "/",
      Volumes: {"/var/lib/kvd": {}},
      ExposedPorts: {"7400/tcp": {}},
      StopSignal: "SIGTERM",
      Healthcheck: {
        Test: ["CMD", "/usr/bin/kvctl", "get", "kvd-health-check", "--quorum", "--default", "ok"],
        Interval: (10 * $second), Timeout: (10 * $second), StartPeriod: (300 * $second), Retries: 3
      },
      Labels: {
        "org.opencontainers.image.title": "kvd",
        "org.opencontainers.image.description": "distributed key-value store",
        "org.opencontainers.image.version": $version
      }
    },
    rootfs: {type: "layers", diff_ids: [$layer]},
    history: [{created: ($time | todate), created_by: "packaging/build-image.sh"}]
  }'
}

install_files
install_libraries
# A new volume takes its owner from this directory.
(cd "$root" && archive --owner=0 --group=0 --anchored --exclude=var/lib/kvd -cf "$work/layer.tar" -- *)
archive -C "$root" --owner="$user" --group="$user" -rf "$work/layer.tar" var/lib/kvd

mkdir -p "$layout/blobs/sha256"
layer=$(gzip -n < "$work/layer.tar" | blob layer.v1.tar+gzip)
config=$(configuration | blob config.v1+json)
manifest=$(jq -cn --argjson config "$config" --argjson layer "$layer" \
  '{schemaVersion: 2, mediaType: "application/vnd.oci.image.manifest.v1+json", config: $config, layers: [$layer]}' | blob manifest.v1+json)
# With "localhost", no engine looks for a missing image in a public registry.
name=localhost/kvd:$version
echo '{"imageLayoutVersion":"1.0.0"}' > "$layout/oci-layout"
jq -cn --argjson manifest "$manifest" --arg name "$name" '{
  schemaVersion: 2, mediaType: "application/vnd.oci.image.index.v1+json",
  manifests: [$manifest + {annotations: {"org.opencontainers.image.ref.name": $name, "io.containerd.image.name": $name}}]
}' > "$layout/index.json"
# This makes the same archive one of 'docker save'. Podman heeds the health check only if it reads the archive that way.
jq -cn --argjson config "$config" --argjson layer "$layer" --arg name "$name" \
  'def file: "blobs/" + (.digest | sub(":"; "/")); [{Config: ($config | file), RepoTags: [$name], Layers: [$layer | file]}]' > "$layout/manifest.json"

mkdir -p "$output"
image=$output/kvd-$version-$architecture.oci.tar
archive -C "$layout" --owner=0 --group=0 -c blobs index.json manifest.json oci-layout > "$image"
echo "$image"
