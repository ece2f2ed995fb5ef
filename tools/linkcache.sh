#!/bin/sh
# The go command caches compiled packages, but links every test binary again in every run. With
# "-toolexec", it runs its tools through this script, which caches the linker's output too.
#
# The key is the build ID that the go command passes to the linker. That ID is a hash of the
# toolchain, the flags and all linked packages. The cache is the folder $LINKCACHE, which may be
# deleted at any time.

# "make test-all" links about 230 binaries, and "make check-release" about 490. The least recently
# used ones are removed first, so with a lower limit, each run would remove what the next one needs.
limit=550

# Most runs of a tool end before they have allocated this much memory. They take a fifth less time
# without collecting garbage. The limit is soft, so a tool that needs more memory still gets it.
export GOGC=off GOMEMLIMIT=1GiB

case $1 in
*/link) ;;
*) exec "$@" ;;
esac

id= output= previous=
for argument; do
	[ "$previous" != -o ] || output=$argument
	case $argument in -buildid=*) id=${argument#*=} ;; esac
	previous=$argument
done
# An ID of another form comes from the user's -ldflags, and says nothing about the input.
case $id in
*/*/*/*) [ -n "$LINKCACHE" ] || exec "$@" ;;
*) exec "$@" ;;
esac

cached=$LINKCACHE/linked-${id%%/*}
if cp "$cached" "$output" 2>/dev/null; then
	touch -c "$cached" 2>/dev/null
	exit 0
fi
"$@" || exit

# The build does not fail if the cache is read-only or its disk is full.
exec 2>/dev/null
mkdir -p "$LINKCACHE" && cp "$output" "$cached.$$" && mv "$cached.$$" "$cached" || rm -f "$cached.$$"
cd "$LINKCACHE" && ls -t linked-* | sed "1,${limit}d" | xargs rm -f
exit 0
