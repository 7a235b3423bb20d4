#!/bin/sh
# Boots this host's systemd in new namespaces: boot-systemd.sh DIRECTORY HOSTNAME ROOT_DEVICE [DEVICE...]
# The machine sees the host's /usr and this repository read-only, and shares the parent of DIRECTORY with the host.
# $CAPABILITIES lists the capabilities to drop, in the syntax of setpriv(1).
# Killing this process kills all processes of the machine.
set -eu
directory=$1

if [ $$ != 1 ]; then
	group=$(basename "$directory")
	grep -E '^\S+ /sys/fs/cgroup\S* cgroup2? ' /proc/self/mounts >"$directory/cgroups"
	while read -r _ path _ options _; do
		# In version 1, below the present group, so that its limits hold. In version 2, that group could not have children.
		path=$path$(sed -En "s/^[0-9]+:(.*,)?${options##*,}(,.*)?:(.*)/\3/p" /proc/self/cgroup)
		mkdir -p "$path/$group"
		echo "$path/$group"
		for file in cpuset.cpus cpuset.mems; do
			[ ! -f "$path/$file" ] || cat "$path/$file" >"$path/$group/$file"
		done
		echo $$ >"$path/$group/cgroup.procs"
	done <"$directory/cgroups" >"$directory/groups"
	exec unshare --mount --propagation private --pid --uts --ipc --cgroup --fork --kill-child --mount-proc sh "$0" "$@"
fi

name=$2
shift 2
repository=$(realpath "$(dirname "$0")/../..")
shared=$(dirname "$directory")
mkdir -p "$directory/root"
mount -o noinit_itable "$1" "$directory/root"
cd "$directory/root"

mkdir -p dev etc mnt proc root run sys tmp usr var/lib var/log var/tmp ".$repository" ".$shared" \
	.own/etc .own/work .own/local/bin .own/systemd/system .host
for link in bin sbin lib lib64; do ln -sfn "usr/$link" "$link"; done
ln -sfn /run var/run
mount --bind -o ro /usr usr
mount --bind .own/local usr/local
mount --bind "$shared" ".$shared"
mount --bind -o ro "$repository" ".$repository"
# See commandDirectory in scripts/tools.ts.
commands=$repository/.cache/tools/commands
if [ -d "$commands/.packages" ]; then
	mkdir -p usr/local/sbin/.packages
	mount --bind -o ro "$commands/.packages" usr/local/sbin/.packages
	find "$commands/" -maxdepth 1 ! -type d ! -name '.*' -exec cp -a -t usr/local/sbin {} +
fi
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$PWD/.own/etc,workdir=$PWD/.own/work" etc
mount --bind .own/systemd etc/systemd
for path in run dev; do mount -t tmpfs -o mode=755 tmpfs $path; done

mkdir -p dev/pts dev/net dev/disk/by-uuid
for device in /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty /dev/fuse /dev/net/tun "$@"; do
	[ ! -e "$device" ] || cp -a "$device" ".$device"
done
# For the pool of replicated volumes. Without udev, nothing would create the node of a new loop device.
cp -a /dev/loop-control dev
for number in $(seq 0 63); do [ -e "dev/loop$number" ] || mknod "dev/loop$number" b 7 "$number"; done
for device; do ln -sf "$device" "dev/disk/by-uuid/$(blkid -p -s UUID -o value "$device")"; done
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx

# Only the settings of the network namespace are writable.
mount -t proc proc proc
for path in proc/sys proc/sysrq-trigger; do [ ! -e $path ] || mount --bind -o ro $path $path; done
mount --bind /proc/sys/net proc/sys/net
cat /proc/sys/kernel/random/uuid >run/boot_id
mount --bind run/boot_id proc/sys/kernel/random/boot_id
mount -t sysfs sysfs sys
mount -o remount,bind,ro "$PWD/sys"
mount -t tmpfs tmpfs sys/fs/cgroup
while read -r _ path type options _; do
	mkdir -p ".$path"
	mount -t "$type" -o "$options" "$type" ".$path"
done <"$directory/cgroups"

pivot_root . .host
cd /
umount --lazy /.host
mount --make-rshared /

if [ ! -e /etc/systemd/journald.conf ]; then
	rm -f /etc/machine-id /etc/hostname /etc/fstab
	tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
	echo "$name" >/etc/hostname
	cd /etc/systemd/system
	for unit in shutdown.target umount.target final.target reboot.target poweroff.target systemd-reboot.service \
		systemd-poweroff.service network.target network-online.target remote-fs.target systemd-journald.socket; do
		cp "/lib/systemd/system/$unit" .
	done
	printf '[Unit]\n' >local-fs.target
	printf '[Unit]\nWants=local-fs.target\nAfter=local-fs.target\n' >sysinit.target
	printf '[Unit]\nWants=sysinit.target\nAfter=sysinit.target\n' >basic.target
	printf '[Unit]\nWants=basic.target remote-fs.target systemd-journald.service network.service\n' >multi-user.target
	printf '%s\n' '[Unit]' DefaultDependencies=no Requires=systemd-journald.socket After=systemd-journald.socket \
		'[Service]' Type=notify StandardOutput=null ExecStart=/lib/systemd/systemd-journald \
		'ExecStartPost=journalctl --flush' >systemd-journald.service
	# Takes the link down during a shutdown, as a network manager does.
	printf '%s\n' '[Unit]' Wants=network.target Before=network.target "ConditionPathExists=$directory/own-network" \
		'[Service]' Type=oneshot RemainAfterExit=yes 'ExecStop=ip link set eth0 down' >network.service
	printf '[Journal]\nStorage=persistent\nReadKMsg=no\nAudit=no\n' >../journald.conf
	cd /
fi

# In a container, systemd's last stage leaves file systems, swap and loop devices alone. Without CAP_SYS_BOOT, it then exits.
exec setpriv --bounding-set="$CAPABILITIES" \
	env -i container=other SYSTEMD_GENERATOR_PATH=/nonexistent \
	SYSTEMD_UNIT_PATH=/etc/systemd/system:/run/systemd/transient:/run/systemd/system /lib/systemd/systemd --unit=multi-user.target
