#!/bin/sh
# "files.sh COMMIT FILE" makes the guest's second disk. It has the files of the repository, the
# folder dist, and in released/dist the deb and the rpm of the release with that commit.
# Run it in the root of the repository.
set -eu
PATH=$PATH:/usr/sbin
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The release's own tool packs it, so that an upgrade meets that release's unit and scripts.
git clone --quiet --shared --no-checkout . "$work/release"
git -C "$work/release" checkout --quiet --detach "$1"
# The packages need gopush.js. No test loads it, so an empty file is enough.
install -D /dev/null "$work/release/sdk/js/dist/gopush.js"
go -C "$work/release/tools" build -o "$work/packages" ./packages
env -C "$work/release" "$work/packages" "$work/files/released/dist" "$PWD/bin/gopush-$1"

git archive HEAD | tar -x -C "$work/files"
cp -Rp dist "$work/files"
rm -f "$2"
mke2fs -q -t ext4 -E lazy_itable_init=0 -d "$work/files" "$2" 2G
