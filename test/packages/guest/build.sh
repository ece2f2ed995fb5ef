#!/bin/sh
# "build.sh FOLDER" builds a Debian 13 guest with systemd, Docker and Podman. It needs root.
# The folder receives the guest's kernel, its initrd and its disk.
set -eu
PATH=$PATH:/usr/sbin
here=$(dirname "$0")
out=$1
root=$(mktemp -d)
trap 'rm -rf --one-file-system "$root"' EXIT
chmod 755 "$root"

mkdir -p "$out"
mmdebstrap --variant=apt --dpkgopt=force-unsafe-io \
	--include=systemd-sysv,udev,dbus,kmod,linux-image-cloud-amd64,tiny-initramfs \
	--include=curl,openssl,ca-certificates,rpm,busybox,haproxy,postgresql \
	--include=docker.io,docker-cli,docker-compose,docker-buildx,podman,crun,netavark,nftables \
	trixie "$root"
cp -R "$here/root/." "$root"
echo guest >"$root/etc/hostname"
echo '127.0.0.1 localhost guest' >"$root/etc/hosts"
# This is the guest's own address. Docker would replace a loopback address by a public DNS server.
echo 'nameserver 10.0.2.15' >"$root/etc/resolv.conf"
echo '/dev/vdb /mnt ext4 defaults 0 0' >"$root/etc/fstab"

# Emulation is slow, so a boot starts only the necessary services.
rm -r "$root"/etc/systemd/system/*.wants
chroot "$root" systemctl --quiet enable shell.service systemd-networkd.service docker.socket
chroot "$root" systemctl --quiet mask getty.target ldconfig.service systemd-logind.service \
	systemd-hwdb-update.service systemd-journal-catalog-update.service
chroot "$root" systemd-machine-id-setup
chroot "$root" sh /standins/pack.sh

version=$(ls "$root/usr/lib/modules")
chroot "$root" mktirfs -o /boot/initrd -m no -M no --include-modules=virtio_pci,virtio_blk,ext4 "$version"
cp "$root/boot/initrd" "$out/initrd"
cp "$root/boot/vmlinuz-$version" "$out/kernel"
mke2fs -q -t ext4 -E lazy_itable_init=0 -d "$root" "$out/disk.new" 8G
mv "$out/disk.new" "$out/disk"
