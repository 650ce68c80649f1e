# . emulate-arm64.sh QEMU: runs arm64 programs with QEMU, only in the caller's user namespace.
if [ "$(readlink /proc/self/ns/user)" = 'user:[4026531837]' ]; then
  echo 'This would change the whole computer.' >&2
  exit 1
fi
mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
magic='\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\xb7\x00'
mask='\xff\xff\xff\xff\xff\xff\xff\x00\xff\xff\xff\xff\xff\xff\xff\xff\xfe\xff\xff\xff'
printf %s ":arm64:M::$magic:$mask:$1:F" >/proc/sys/fs/binfmt_misc/register
