#!/usr/bin/env bash
# Boots a host: systemd as PID 1 of new namespaces, with the files that kvd's package installs.
# usage: host.sh NAME ADDRESS SWITCH PROCESSORS KVD [RUNTIME]
#   SWITCH: the pid of a process whose network namespace has the bridge 'switch'. RUNTIME: the .NET directory, for a KVD that is not native.
#   PROCESSORS: how many processors kvd and kvctl see in the units.
# It prints the pid of the host's systemd. At the end of its input it kills the host and removes its traces, so a killed test leaves none either.
set -euo pipefail
PATH=/usr/sbin:/usr/bin:/sbin:/bin
umask 022
repository=$(cd "$(dirname "$0")/../.." && pwd)
name=$1 address=$2 switch=$3 processors=$4 kvd=$5 runtime=${6:-}

supervise() {
  HOST_DIRECTORY=$(mktemp -d -t kvd-systemd-XXXXXX)
  HOST_CGROUP=$(findmnt -n -f -t cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)/${HOST_DIRECTORY##*/}
  export HOST_DIRECTORY HOST_CGROUP
  trap power_off EXIT
  mkdir "$HOST_CGROUP" "$HOST_DIRECTORY"/{root,data}
  # The cgroup namespace begins at the cgroup of its first process, so systemd sees only this subtree.
  (
    echo "$BASHPID" > "$HOST_CGROUP/cgroup.procs"
    exec unshare --cgroup --ipc --mount --net --uts --pid --fork --kill-child=KILL "$0" "$@"
  ) 3< "/proc/$switch/ns/net" < /dev/null &
  # Without this process, the reader of the pid sees the end of the output if the boot fails.
  exec > /dev/null
  cat
}

power_off() {
  # shellcheck disable=SC2046
  { kill -KILL $(jobs -p) || true; wait; } 2> /dev/null
  if [[ -d $HOST_CGROUP ]]; then
    while grep -q 'populated 1' "$HOST_CGROUP/cgroup.events"; do sleep 0.01; done
    find "$HOST_CGROUP" -depth -type d -delete
  fi
  rm -rf --one-file-system "$HOST_DIRECTORY"
}

connect() {
  hostname "$name"
  ip link set lo up
  ip link add eth0 type veth peer name "$name" netns /proc/self/fd/3
  ip address add "$address/24" dev eth0
  ip link set eth0 up
  ip route add default dev eth0
  nsenter --net=/proc/self/fd/3 ip link set "$name" master switch up
  exec 3<&-
}

# The root is in memory, and shares only the programs with the machine. kvd's data is on a disk, so that syncs take their real time.
mount_root() {
  mount -t tmpfs -o mode=755 root "$HOST_DIRECTORY/root"
  cd "$HOST_DIRECTORY/root"
  mkdir -p dev etc proc root run sys usr var/{lib/kvd,lib/nginx,log/nginx} opt/kvd .usr/{upper,work}
  mkdir -m 1777 tmp var/tmp
  ln -s ../run var/run
  mount -t overlay -o lowerdir=/usr,upperdir=.usr/upper,workdir=.usr/work usr usr
  find / -maxdepth 1 -type l -lname 'usr/*' -exec cp -P -t . {} +
  mount --bind "$HOST_DIRECTORY/data" var/lib/kvd

  # systemd takes these read-only mounts as the sign that the kernel's settings and devices are not its own.
  mount -t proc proc proc
  mount --bind -o ro proc/sys proc/sys
  mount -t sysfs -o ro sysfs sys
  mount -t cgroup2 cgroup2 sys/fs/cgroup
  mount -t tmpfs -o mode=755 dev dev
  cp -a /dev/{null,zero,full,random,urandom,tty} dev
  mkdir dev/pts
  mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
  ln -s pts/ptmx dev/ptmx
}

# Of the machine's units, only the targets, the journal and nginx remain. The others would set clocks, load modules or trim disks.
install_system() {
  local directory
  for directory in usr/lib/systemd/{system,system-generators,system-environment-generators} usr/local; do
    if [[ -d $directory ]]; then mount -t tmpfs -o mode=755 empty "$directory"; fi
  done
  mkdir -p usr/local/bin etc/systemd/system etc/ssl/certs
  cp -P /usr/lib/systemd/system/{*.target,systemd-journald.{service,socket},systemd-journald-dev-log.socket,nginx.service} usr/lib/systemd/system
  mkdir usr/lib/systemd/system/sysinit.target.wants
  ln -s ../systemd-journald.service usr/lib/systemd/system/sysinit.target.wants
  cp -a /etc/{alternatives,ld.so.cache,pam.d} etc
  mkdir -p etc/nginx/{conf.d,sites-enabled}
  cp /etc/nginx/{nginx.conf,mime.types} etc/nginx
  cat /usr/share/ca-certificates/mozilla/*.crt > etc/ssl/certs/ca-certificates.crt
  cp /usr/share/base-passwd/passwd.master etc/passwd
  cp /usr/share/base-passwd/group.master etc/group
  printf '%s: files\n' passwd group hosts > etc/nsswitch.conf
  echo "127.0.0.1 localhost" > etc/hosts
  tr -d - < /proc/sys/kernel/random/uuid > etc/machine-id
}

install_kvd() {
  echo 'kvd:x:900:900::/var/lib/kvd:/usr/sbin/nologin' >> etc/passwd
  echo 'kvd:x:900:' >> etc/group
  install -D -m 644 -t etc/kvd "$repository/packaging/kvd.conf"
  install -m 644 "$repository"/systemd/* usr/lib/systemd/system
  printf '[Manager]\nDefaultEnvironment=DOTNET_PROCESSOR_COUNT=%s\n' "$processors" > etc/systemd/system.conf
  if [[ -z $runtime ]]; then
    install "$kvd" "$(dirname "$kvd")/kvctl" usr/bin
  else
    mkdir -p opt/dotnet etc/dotnet etc/systemd/system/service.d
    mount --bind -o ro "$(dirname "$kvd")" opt/kvd
    mount --bind -o ro "$runtime" opt/dotnet
    echo /opt/dotnet > etc/dotnet/install_location
    ln -sfn /opt/kvd/kvd usr/bin/kvd
    ln -sfn kvd usr/bin/kvctl
    # The JIT compiler writes the code that it runs.
    printf '[Service]\nMemoryDenyWriteExecute=no\n' > etc/systemd/system/service.d/jit.conf
  fi
}

boot() {
  # /proc is still the machine's, so this is the pid by which the test knows this process.
  local pid
  read -r pid _ < /proc/self/stat
  connect
  mount_root
  install_system
  install_kvd
  mkdir .machine
  pivot_root . .machine
  umount --lazy /.machine
  # systemd passes credentials to a service through mount propagation. unshare has already cut the propagation to the machine.
  mount --make-rshared /
  echo "$pid"
  exec env -i container=kvd-test setpriv --bounding-set -sys_module,-sys_time,-sys_boot,-sys_rawio,-sys_tty_config,-syslog,-wake_alarm,-audit_control,-audit_read \
    /usr/lib/systemd/systemd --unit=multi-user.target &> /dev/null
}

if [[ $$ == 1 ]]; then boot; else supervise "$@"; fi
