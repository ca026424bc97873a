#!/usr/bin/env bash
# Makes the root disk of a guest from the tree of prepare.sh, which stays unchanged. The files go into /srv.
# usage: unshare --mount guest-disk.sh TREE DISK ADDRESS FILE...    (absolute paths)
set -euo pipefail
umask 022

work=$2.work
mkdir "$work"
mount -t tmpfs guest "$work"
mkdir "$work"/{upper,work,root}
mount -t overlay -o "lowerdir=$1,upperdir=$work/upper,workdir=$work/work" guest "$work/root"
cd "$work/root"
cp "${@:4}" srv

echo guest > etc/hostname
echo '127.0.0.1 localhost guest' > etc/hosts
tr -d - < /proc/sys/kernel/random/uuid > etc/machine-id
rm -f etc/resolv.conf etc/apt/sources.list

# The guest has no default route. Its network comes up only if another unit wants network-online.target.
units=etc/systemd/system
cat > $units/guest-network.service << END
[Unit]
Before=network-online.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -ec 'modprobe -a virtio_pci virtio_net; ip address add $3/24 dev eth0; ip link set eth0 up'
END

# Each line on the second serial port is a script in base64. Guest.cs reads the answers.
cat > usr/local/bin/guest-shell << 'END'
#!/bin/sh
exec <> /dev/ttyS1 >&0 2>&1
stty raw -echo clocal
echo GUEST-READY
while read -r line; do
  sh -ec "$(echo "$line" | base64 -d)" < /dev/null > /run/guest-output 2>&1
  status=$?
  cat /run/guest-output
  echo "GUEST-STATUS $status"
done
END
chmod +x usr/local/bin/guest-shell
printf '[Service]\nExecStart=/usr/local/bin/guest-shell\n' > $units/guest-shell.service
mkdir -p $units/{multi-user,network-online}.target.wants
ln -s ../guest-shell.service $units/multi-user.target.wants
ln -s ../guest-network.service $units/network-online.target.wants

# Every process is costly on an emulated processor.
rm -rf $units/timers.target.wants usr/lib/systemd/system-generators
touch etc/.updated var/.updated
for unit in getty.target {dev-hugepages,dev-mqueue,sys-kernel-{debug,tracing,config},sys-fs-fuse-connections}.mount \
  {ldconfig,modprobe@,kmod-static-nodes,systemd-{logind,modules-load,tmpfiles-setup-dev{,-early}}}.service; do
  ln -sf /dev/null "$units/$unit"
done

truncate -s 8G "$2"
mkfs.ext4 -q -E assume_storage_prezeroed=1 -d . "$2"
