#!/bin/bash
# boot.sh BASE DIR NAME CGROUP [SOURCE:PATH...]: boots systemd, in the caller's network namespace.
# The machine's root is an overlay on BASE. Its changes are kept in DIR, and so survive a reboot.
# Each SOURCE is mounted read-only at its PATH. The machine dies with this process.
set -eu
if [ $$ != 1 ]; then
  mkdir -p "$4"
  echo $$ >"$4/cgroup.procs"
  exec unshare --pid --fork --kill-child --mount --cgroup --uts --ipc "$0" "$@"
fi

hostname "$3"
mkdir -p "$2"/{upper,work,root,opt}
mount -t overlay overlay -o "lowerdir=$1,upperdir=$2/upper,workdir=$2/work" "$2/root"
cd "$2/root"
echo "$3" >etc/hostname
[ -e ../upper/etc/machine-id ] || tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
# The servers' data is on an ordinary file system.
mount --bind ../opt opt
for shared in "${@:5}"; do
  source=${shared%%:*} path=.${shared#*:}
  if [ -d "$source" ]; then mkdir -p "$path"; else touch "$path"; fi
  mount --bind -o ro "$source" "$path"
done

mount -t proc proc proc
# In a user namespace, sshd may not take its port otherwise.
[ ! -e etc/emulates-arm64 ] || echo 0 >proc/sys/net/ipv4/ip_unprivileged_port_start
mount --bind -o ro proc/sys proc/sys
cat /proc/sys/kernel/random/uuid >../boot-id
mount --bind -o ro ../boot-id proc/sys/kernel/random/boot_id
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 none sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/{null,zero,full,random,urandom,tty} dev/
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
pivot_root . mnt
hash -r
umount -l /mnt
mount --make-rshared /
init=(env -i container=other setpriv --bounding-set -sys_module,-sys_time,-sys_rawio /lib/systemd/systemd)
[ -e /etc/emulates-arm64 ] || exec "${init[@]}"

# A user namespace has its own binfmt_misc. Only a process outside can give it all users.
# Entering it clears the signal by which the machine dies with this process.
(
  while [ /proc/1/ns/user -ef /proc/self/ns/user ]; do sleep 0.05; done
  for map in uid_map gid_map; do echo 0 0 4294967295 >/proc/1/$map; done
) &
emulate='. /srv/emulate-arm64.sh /srv/qemu; exec "$@"'
exec unshare --user sh -c 'until grep -q 0 /proc/self/gid_map; do sleep 0.05; done; exec "$@"' sh \
  unshare --mount --cgroup --uts --ipc bash -ec "$emulate" bash setpriv --pdeathsig KILL "${init[@]}"
