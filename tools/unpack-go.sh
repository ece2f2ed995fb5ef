#!/bin/sh
# "unpack-go.sh VERSION FOLDER" unpacks a Go of Debian unstable, such as 1.27, into a new folder.
# It asks the system's mirror of Debian, but changes neither the system's packages nor its lists.
set -eu

mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 2>/dev/null | head -n 1)
if [ -z "$mirror" ]; then
	echo "apt knows no mirror of Debian. Run \"apt-get update\", or install Go $1 and set NEW_GO=/path/to/go." >&2
	exit 1
fi

work=$(mktemp -d "$2.XXXXXX")
trap 'rm -rf "$work"' EXIT
chmod 755 "$work" # apt downloads as a user of its own.
cd "$work"
mkdir -p lists/partial
echo "deb $mirror unstable main" >sources.list

run_apt() {
	apt-get -qq -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts=- \
		-o Dir::State::Lists="$work/lists" -o Dir::Cache="$work" -o Acquire::Languages=none "$@"
}

echo "install  Go $1 in $2"
[ "$(id -u)" != 0 ] || chown _apt .
run_apt update
run_apt download "golang-$1-go" "golang-$1-src"
for package in *.deb; do
	dpkg -x "$package" root
done
mv -T root "$2"
