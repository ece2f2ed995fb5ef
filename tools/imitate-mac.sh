#!/bin/sh
# "imitate-mac.sh COMMAND" runs a command on Linux, without the features that macOS lacks. Run it in
# the root of the repository. It needs the programs unshare and ip, and user namespaces.
#
# The kernel, the file system, the shell's tools and the dependencies remain those of Linux.
set -eu

go=${GO:-go}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM

# list_files prints the Go files of this module that are compiled for the given system.
list_files() {
	each='{{$.Dir}}/{{println .}}{{end}}'
	GOOS=$1 "$go" list -e -find \
		-f "{{range .GoFiles}}$each{{range .TestGoFiles}}$each{{range .XTestGoFiles}}$each" ./... | sort
}

# list_replacements prints the members of an overlay (see "go help build") with which this module
# is compiled as for macOS. The compiled dependencies in the build cache remain valid.
list_replacements() {
	list_files linux >"$work/linux"
	list_files darwin >"$work/darwin"
	comm -23 "$work/linux" "$work/darwin" | sed 's/.*/"&": ""/'
	tr '\n' '\0' <"$work/darwin" | xargs -0 grep -lE '^//go:build|runtime\.GOOS' | while read -r file; do
		copy=$(mktemp "$work/XXXXXX.go")
		# The call of min keeps the import of runtime in use, and the result is still a constant.
		sed -e 's|^//go:build.*||' -e 's|runtime\.GOOS|(min(runtime.GOOS, "") + "darwin")|g' "$file" >"$copy"
		printf '"%s": "%s"\n' "$file" "$copy"
	done
}

printf '{"Replace": {%s}}\n' "$(list_replacements | paste -s -d , -)" >"$work/overlay.json"
GOFLAGS="$("$go" env GOFLAGS) -overlay=$work/overlay.json"
export GOFLAGS

# This downloads missing modules, because the command will have no network.
"$go" list -deps -test ./... >/dev/null

# The temporary folder of macOS has a long path, which has a symbolic link and ends with a slash.
mkdir "$work/private"
ln -s private "$work/var"
export TMPDIR="$work/var/folders/of-a-long-random-name/T/"
mkdir -p "$TMPDIR"

ulimit -S -n 256
ulimit -H -n 10240

# The first namespace grants the right to set up the network. In the second one, the command is an
# ordinary user without capabilities, who owns the caller's files and so shares the build cache.
PATH=$PATH:/usr/sbin unshare --map-root-user --net sh -ec '
	ip link set lo up
	ip address del 127.0.0.1/8 dev lo
	ip address add 127.0.0.1/32 dev lo
	exec unshare --map-user=501 --map-group=20 "$@"' sh "$@"
