#!/bin/sh
# "run.sh COUNT" runs bin/million and bin/gopush in an emulated machine without a network device.
# It takes the kernel from Debian's package, without installing it.
set -eu

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work" # apt downloads as a user of its own.
[ "$(id -u)" != 0 ] || chown _apt "$work"
mkdir -p "$work/root/dev" "$work/root/proc" "$work/root/sys" "$work/root/tmp"
cp bin/million "$work/root/init"
cp bin/gopush "$work/root/gopush"
cd "$work"

apt-get -qq download "$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends:/ { print $2; exit }')"
dpkg -x ./*.deb kernel
(cd root && find . | cpio --quiet -o -H newc) >initrd

qemu-system-x86_64 -accel tcg -m 13G -nic none -display none -serial stdio -no-reboot \
	-kernel kernel/boot/vmlinuz-* -initrd initrd \
	-append "console=ttyS0 quiet panic=-1 mitigations=off thash_entries=2097152 COUNT=$1" </dev/null | tee output
grep -q '^ok: ' output
