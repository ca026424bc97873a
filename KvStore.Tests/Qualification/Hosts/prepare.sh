#!/usr/bin/env bash
# Prepares the parts arm64 and boot in out/qualify. build.sh sources it, and builds out/kvd first.

need_x86_host() { [[ $(uname -m) == x86_64 ]] || fail "the part $1 needs an x86-64 host"; }

# debian_tree TARGET SUITE [options of mmdebstrap]: keeps a tree that was made with the same arguments.
debian_tree() {
  local target=$1 suite=$2 mirror
  if [[ -d $target && $(cat "$target.arguments" 2> /dev/null) == "$*" ]]; then return; fi
  need mmdebstrap --no-install-recommends mmdebstrap
  # shellcheck disable=SC2016
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  [[ -n $mirror ]] || fail "apt knows no Debian mirror: use a Debian host, and run 'apt-get update'"
  rm -rf "$target" "$target.arguments"
  mkdir -p "$target"
  # The mounts of an interrupted run end with the namespace.
  INITRD=No phase "making $target from Debian $suite" \
    unshare --mount mmdebstrap --quiet "${@:3}" "$suite" "$target" "deb $mirror $suite main"
  echo "$*" > "$target.arguments"
}

# publish_programs SOURCES RUNTIME_IDENTIFIER TARGET [arguments of dotnet publish]
publish_programs() {
  local project
  need_compilers
  for project in KvStore.Daemon KvStore.Daemon/Kvctl; do
    packaging/compile.sh publish "$1/$project" -c Release -r "$2" -o "$3" \
      -p:NativeDebugSymbols=false -p:RunAnalyzers=false "${@:4}"
  done
}

# out/qualify/arm64/programs/{kvd,kvctl}
cross_build() {
  local target=out/qualify/arm64/programs started
  if is_newer_than_sources $target/kvd && is_newer_than_sources $target/kvctl; then return; fi
  need aarch64-linux-gnu-gcc --no-install-recommends gcc-aarch64-linux-gnu libc6-dev-arm64-cross
  started=$(date +%s.%N)
  rm -rf $target
  KVD_CROSS_COMPILER=aarch64-linux-gnu-gcc phase "building kvd and kvctl for arm64" \
    publish_programs . linux-arm64 $target \
    "-p:CppCompilerAndLinker=$PWD/packaging/cross-linker.sh" -p:ObjCopyName=aarch64-linux-gnu-objcopy
  touch -d "@$started" $target/{kvd,kvctl}
}

prepare_arm64() {
  need_x86_host arm64
  need qemu-aarch64 --no-install-recommends qemu-user
  debian_tree out/qualify/arm64/libraries bookworm --variant=extract --arch=arm64 --include=libc6,libssl3
  cross_build
}

# build_package SOURCES BINARY TARGET: uncompressed, because an emulated processor is slow at xz.
build_package() {
  local file
  need_client_bundlers
  file=$(DPKG_DEB_COMPRESSOR_TYPE=none "$1/packaging/build-deb.sh" "$2" "$(dirname "$3")")
  mv "$file" "$3"
}

# out/qualify/boot/COMMIT/{kvd,kvctl,kvd.deb} of the newest release, with its own packaging.
released_package() (
  commit=$(sed -n 's/.* Newest = "\(.*\)";/\1/p' KvStore.Tests/Releases/Release.cs)
  target=$PWD/out/qualify/boot/$commit
  if [[ -f $target/kvd.deb ]]; then return; fi
  git cat-file -e "$commit" || fail "the git history lacks $commit; in a shallow clone, run 'git fetch --unshallow'"
  sources=$(mktemp -d)
  trap 'rm -rf "$sources"' EXIT
  KvStore.Tests/Releases/extract.sh "$commit" "$sources"
  phase "building the release $commit" publish_programs "$sources" linux-x64 "$target" @KvStore.Tests/unchecked.rsp
  build_package "$sources" "$target/kvd" "$target/kvd.deb"
)

# The kernel has NVMe and ext4 built in, so it needs no initrd, and only the modules for virtio.
guest_tree() {
  debian_tree out/qualify/boot/tree trixie --variant=essential \
    --include=linux-image-cloud-amd64,tiny-initramfs,systemd-sysv,iproute2,adduser,libssl3t64,rclone \
    --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=*.ko.xz' \
    --dpkgopt='path-include=*/'{'virtio*','*failover',dimlib}.ko.xz
}

prepare_boot() {
  need_x86_host boot
  need qemu-system-x86_64 --no-install-recommends qemu-system-x86
  need_emulation_tools
  need_package_tools
  need git git
  guest_tree
  released_package
  build_package . out/kvd out/qualify/boot/current.deb
}
