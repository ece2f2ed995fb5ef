#!/bin/sh
# "gotest.sh NAME COMMAND" runs a "go test -json" command through gotestsum, and ends with the number
# of tests that have passed. It writes the events to NAME.json, and the skipped tests with their
# reasons to NAME.txt. Run it in the root of the repository.
set -u

name=$1
shift
mkdir -p "$(dirname "$name")"
rm -f "$name.json" "$name.txt"

# The race detector needs cgo, but gotestsum need not be compiled again for that.
gotestsum=$(CGO_ENABLED=0 "${GO:-go}" tool -modfile=tools/go.mod -n gotestsum) || exit

"$gotestsum" --jsonfile "$name.json" --hide-summary skipped --raw-command -- "$@"
status=$?
"$gotestsum" --format none --no-color --raw-command -- cat "$name.json" >"$name.txt"

# gotestsum has counted the failures, which include those of a build or a whole package.
passed=$(grep -c '"Action":"pass","Package":"[^"]*","Test"' "$name.json")
[ $status = 0 ] && result=PASS || result=FAIL
echo "$result: $passed passed. Failed and skipped tests are listed in $name.txt."
exit $status
