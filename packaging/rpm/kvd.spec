# packaging/build-rpm.sh defines the macros that begin with kvd_. The scriptlets do what those in packaging/debian do.
Name: kvd
Version: %{kvd_version}
Release: 1
Summary: Distributed key-value store
License: MIT
Group: Productivity/Databases/Servers
Packager: %{kvd_maintainer}
# The programs load it at run time, so rpm does not find this dependency.
Requires: libssl.so.3()(64bit)
Requires(pre): /usr/bin/getent /usr/sbin/groupadd /usr/sbin/useradd
Recommends: age rclone
Provides: user(kvd) group(kvd)

%description
Keys are spread over partitions, each on three nodes. A write is acknowledged
when it is on a majority of disks (strong), or on the primary's alone (fast),
and every answer says which of the two was reached.

This package holds the daemon, kvd, and its command-line client, kvctl.

%install
cp -a "%{kvd_root}/." "%{buildroot}"

%pre
getent group kvd > /dev/null || groupadd --system kvd || exit 1
getent passwd kvd > /dev/null ||
  useradd --system --gid kvd --home-dir /var/lib/kvd --no-create-home --shell /sbin/nologin --comment "kvd key-value store" kvd

%post
# An upgrade keeps the operator's choice.
if [ "$1" = 1 ] && command -v systemctl > /dev/null; then
  systemctl --quiet --no-reload enable kvd.service || true
fi
# Without a running systemd (containers, chroots) nothing is started.
[ -d /run/systemd/system ] || exit 0
systemctl --system daemon-reload > /dev/null || true
# A running node restarts automatically, when it is its turn.
for unit in kvd.service kvd-snapshot.timer kvd-snapshot-incremental.timer; do
  if systemctl --quiet is-enabled "$unit" 2> /dev/null; then
    systemctl start "$unit" > /dev/null || true
  fi
done
# A host with only instances of kvd@.service gets it here. A masked timer stays off.
if [ -d /run/kvd ]; then
  systemctl start kvd-snapshot-auto.timer > /dev/null 2>&1 || true
fi

%preun
# An upgrade leaves the running daemon alone.
[ "$1" = 0 ] || exit 0
if [ -d /run/systemd/system ]; then
  systemctl stop kvd-snapshot.timer kvd-snapshot-incremental.timer kvd-snapshot.service kvd-snapshot-incremental.service \
    kvd-snapshot-auto.timer kvd-snapshot-auto.service kvd-snapshot-copy.service kvd.service \
    'kvd@*.service' > /dev/null || true
fi
if command -v systemctl > /dev/null; then
  systemctl --quiet --no-reload disable kvd.service kvd-snapshot.timer kvd-snapshot-incremental.timer || true
fi

%postun
[ "$1" = 0 ] || exit 0
if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload > /dev/null || true
fi
rm -rf /run/kvd /var/lib/kvd-snapshots/.auto /var/lib/kvd-snapshots/.auto.failed
# The user stays, because files may still belong to it. The data stays, because a typing error must not delete a replica.
for data in /var/lib/kvd /var/lib/kvd-[1-9] /var/lib/kvd-snapshots; do
  if [ -d "$data" ]; then
    rmdir "$data" 2> /dev/null || echo "kvd: the data in $data is kept; delete it with: rm -r $data"
  fi
done

%files
/usr/bin/kvd
/usr/bin/kvctl
/usr/lib/systemd/system/*
%dir /etc/kvd
%config(noreplace) /etc/kvd/kvd.conf
%dir /etc/needrestart
%dir /etc/needrestart/conf.d
%config(noreplace) /etc/needrestart/conf.d/kvd.conf
/usr/share/kvd
/usr/share/bash-completion
/usr/share/fish
/usr/share/zsh
%doc /usr/share/man/man*/*
%doc /usr/share/doc/kvd
%license /usr/share/licenses/kvd

%changelog
* %{kvd_date} %{kvd_maintainer} - %{kvd_version}-1
- The changes are listed in /usr/share/doc/kvd/CHANGELOG.md.
