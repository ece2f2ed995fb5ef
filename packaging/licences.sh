#!/bin/sh
# This script prints the licences and notices that must be distributed with the binary: those of
# gopush, of Go, and of all code that is linked for $GOOS and $GOARCH. Run it in the root of the
# repository. Each file is copied whole, because some files hold several licences.
set -eu
export CGO_ENABLED=0 LC_ALL=C

# print_notices FOLDER TITLE prints the notices in a folder, and fails if it has none.
print_notices() {
	status=1
	for file in "$1"/LICEN[CS]E* "$1"/[Ll]icen[cs]e* "$1"/COPYING* "$1"/COPYRIGHT* "$1"/NOTICE* "$1"/PATENTS*; do
		[ -f "$file" ] && [ "${file##*.}" != go ] || continue
		printf '\n======== %s: %s\n\n' "$2" "${file##*/}"
		cat "$file" || exit 1
		status=0
	done
	return $status
}

fail() {
	echo "found no licence in $1" >&2
	exit 1
}

echo "These are the licences of gopush, and of the code that its binary contains."
print_notices . gopush || fail "$PWD"

# Some installations of Go lack the licence in their root. The vendored modules have the same text.
goroot=$(go env GOROOT)
[ -f "$goroot/LICENSE" ] || goroot=$goroot/src/vendor/golang.org/x/net
print_notices "$goroot" Go || fail "$goroot"

# The binary embeds the bell's script if that has been built. The script ends with its licences.
bell=sdk/js/embedded/gopush.js
if [ -f $bell ]; then
	printf '\n======== gopush.js: licences\n\n'
	sed -n '/^\/\*! gopush is licensed/,$p' $bell | grep '' || fail $bell
fi

# Each line has a module, its folder, and the path of a linked package below that folder.
format='{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}}|{{.Dir}}|{{slice $.Dir (len .Dir)}}{{end}}{{end}}'
packages=$(go list -deps -f "$format" ./cmd/gopush)

# Every folder from a package up to the root of its module can have notices of its own.
printf '%s\n' "$packages" |
	awk -F '|' -v OFS='|' '{ print; while (sub("/[^/]*$", "", $3)) print }' |
	sort -u |
	while IFS='|' read -r module folder path; do
		print_notices "$folder$path" "$module$path" || [ -n "$path" ] || fail "$folder"
	done
