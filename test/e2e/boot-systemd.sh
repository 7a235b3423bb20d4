#!/bin/sh
# Boots this machine's systemd in namespaces of its own, without any unit but the journal: boot-systemd.sh FOLDER
# FOLDER keeps /etc, /var/lib and /usr/local/bin between boots. All processes end with this one.
set -eu
folder=$1
group=$(basename "$folder")

if [ $$ != 1 ]; then
	grep -E '^\S+ /sys/fs/cgroup\S* cgroup2? ' /proc/self/mounts >"$folder/cgroups"
	while read -r _ path _ options _; do
		# In version 1, below the present group, so that its limits hold. In version 2, that group could not have children.
		path=$path$(sed -En "s/^[0-9]+:(.*,)?${options##*,}(,.*)?:(.*)/\3/p" /proc/self/cgroup)
		echo "$path/$group" >>"$folder/groups"
		mkdir -p "$path/$group"
		for file in cpuset.cpus cpuset.mems; do
			[ ! -f "$path/$file" ] || cat "$path/$file" >"$path/$group/$file"
		done
		echo $$ >"$path/$group/cgroup.procs"
	done <"$folder/cgroups"
	exec unshare --mount --pid --uts --ipc --cgroup --fork --kill-child --mount-proc sh "$0" "$folder"
fi

mkdir -p "$folder/etc" "$folder/work" "$folder/lib" "$folder/bin" "$folder/units/system"
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$folder/etc,workdir=$folder/work" /etc
mount --bind "$folder/units" /etc/systemd
mount --bind "$folder/lib" /var/lib
mount --bind "$folder/bin" /usr/local/bin
for path in /run /var/log /sys/fs/cgroup; do mount -t tmpfs tmpfs "$path"; done
while read -r _ path type options _; do
	mkdir -p "$path"
	mount -t "$type" -o "$options" "$type" "$path"
done <"$folder/cgroups"
# systemd would change these for the whole machine.
for path in /proc/sys/fs /proc/sys/kernel; do mount --bind -o ro "$path" "$path"; done
[ ! -e /dev/console ] || mount --bind /dev/null /dev/console

cd /etc/systemd/system
for name in sysinit basic; do echo '[Unit]' >"$name.target"; done
printf '[Unit]\nWants=systemd-journald.service\n' >multi-user.target
cp /lib/systemd/system/systemd-journald.socket .
printf '[Unit]\nRequires=systemd-journald.socket\n[Service]\nType=notify\nStandardOutput=null\nExecStart=/lib/systemd/systemd-journald\n' \
	>systemd-journald.service
printf '[Journal]\nReadKMsg=no\nAudit=no\n' >../journald.conf
cd /
exec env -i container=other SYSTEMD_GENERATOR_PATH=/nonexistent SYSTEMD_UNIT_PATH=/etc/systemd/system:/run/systemd/system \
	/lib/systemd/systemd --unit=multi-user.target
