#!/bin/sh
# "build-commit.sh COMMIT FILE" builds gopush from the git history. Run it in the root of the
# repository. It replaces FILE atomically, because tests may build or run that file at the same time.
set -eu

source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git archive -o "$source/source.tar" "$1"
tar -C "$source" -xf "$source/source.tar"
# With -trimpath, the build cache does not depend on the name of the temporary folder.
"${GO:-go}" -C "$source" build -tags "$(cat packaging/build-tags)" -trimpath -ldflags '-s -w' -o built ./cmd/gopush
mkdir -p "$(dirname "$2")"
mv "$source/built" "$2.$$"
mv "$2.$$" "$2"
