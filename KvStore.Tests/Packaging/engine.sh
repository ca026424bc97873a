#!/usr/bin/env bash
# Sets up podman in new namespaces. It has its own images, volumes, networks and firewall, and no route to any other host.
# usage: engine.sh DIRECTORY    (empty, and on a disk: it holds the images and the volumes)
# It prints the pid of a process in those namespaces. At the end of its input it kills all containers, so a killed test leaves none either.
set -euo pipefail
PATH=/usr/sbin:/usr/bin:/sbin:/bin
directory=$1

supervise() {
  cgroup=$(findmnt -n -f -t cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)/${directory##*/}
  mkdir "$cgroup"
  trap 'find "$cgroup" -depth -type d -delete' EXIT
  # The cgroup namespace begins at the cgroup of its first process, so podman sees only this subtree.
  (
    echo "$BASHPID" > "$cgroup/cgroup.procs"
    exec unshare --cgroup --ipc --mount --net --uts --pid --fork --kill-child=KILL "$0" "$directory"
  )
}

prepare() {
  # /proc is still the machine's, so this is the pid by which the test knows this process.
  local pid
  read -r pid _ < /proc/self/stat
  mount -t proc proc /proc
  umount --recursive --lazy /sys
  mount -t sysfs sysfs /sys
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
  mount -t tmpfs -o mode=755 run /run
  mount -t tmpfs shm /dev/shm
  mkdir -p "$directory"/{etc,lib}
  cp /etc/containers/policy.json "$directory/etc"
  mount --bind "$directory/etc" /etc/containers
  mount --bind "$directory/lib" /var/lib
  ip link set lo up
  printf '[storage]\ndriver = "overlay"\nrunroot = "/run/containers/storage"\ngraphroot = "/var/lib/containers/storage"\n' > /etc/containers/storage.conf
  # There is no systemd here. The machine may lack the cgroup controllers, and the right to raise a limit.
  cat > /etc/containers/containers.conf << END
[containers]
default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]
log_driver = "k8s-file"
pids_limit = 0
[network]
network_backend = "netavark"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
END
  # A service that sets one limit gets none of the defaults above, so Compose needs them too.
  printf 'services:\n' > "$directory/limits.yaml"
  printf "  %s: { ulimits: { nofile: $(ulimit -Hn), nproc: 4096 } }\n" kvd{1,2,3} >> "$directory/limits.yaml"
  echo "$pid"
  # As the first process, this shell also reaps the containers' monitors.
  cat > /dev/null
}

if [[ $$ == 1 ]]; then prepare; else supervise; fi
