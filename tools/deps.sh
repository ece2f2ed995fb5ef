#!/bin/sh
# Prints what the tests need besides Go, and installs what is missing: with apt-get where there
# is one, else it says what to install. "deps.sh peers" does so for the servers that a node is
# measured beside, and "deps.sh sdk", "deps.sh examples", "deps.sh lint" and "deps.sh site" for the
# JavaScript package, the examples, the linters and the website of the manual. The test that needs
# Metro calls "deps.sh metro" itself, and "go test -run" calls "deps.sh refresh" to compile a changed
# JavaScript package. "deps.sh guest" installs the tools of "make check-packages",
# "deps.sh million" those of "make bench-million", and "deps.sh frameworks" the web frameworks that
# only "make test-all" needs. "deps.sh generate" installs the generator of types. It does not compile
# the JavaScript package, whose source may already use the types that are still to be generated.
set -eu

PATH=$PATH:/usr/sbin # where Debian has servers
missing=
sdk=$(dirname "$0")/../sdk/js

# there PROGRAM: it can be run, or is a file.
there() {
	command -v "$1" >/dev/null 2>&1 || [ -f "$1" ]
}

# need WHY PACKAGE PROGRAM...: one of the programs must be there; PACKAGE is Debian's name for it.
need() {
	why=$1 package=$2
	shift 2
	for program; do
		if there "$program"; then
			echo "found    $program ($why)"
			return
		fi
	done
	echo "missing  $package ($why)"
	missing="$missing $package"
}

# needServers lists the servers that both the tests and the benchmarks need.
needServers() {
	need "C compiler for the race detector" gcc cc gcc clang
	need "store of a cluster, reference for Redis clients, and peer in benchmarks" redis-server redis-server
	need "proxy in front of a node, and peer in benchmarks" nginx nginx
	need "peer in benchmarks" libnginx-mod-nchan /usr/lib/nginx/modules/ngx_nchan_module.so
	need "peer in benchmarks" mosquitto mosquitto
}

# needJavaScript installs nothing, because Debian's Node.js is too old.
needJavaScript() {
	if ! there node || ! there npm; then
		echo "missing  Node.js; install version 26 or later, with npm" >&2
		exit 1
	fi
	echo "found    node (JavaScript)"
}

needTestTools() {
	need "released versions" git git
	need "commands of the manual" curl curl
	need "commands of the README" netcat-openbsd nc
	need "TLS client" openssl openssl
	need "browser tests" chromium chromium chromium-browser google-chrome
	need "browser tests" chromium-headless-shell chromium-headless-shell
	need "browser tests" chromium-driver chromedriver
	need "browser tests" firefox-esr firefox-esr firefox
	need "Redis client redis-cli" redis-tools redis-cli
	need "Redis client redis-py" python3-redis /usr/lib/python3/dist-packages/redis/__init__.py
	need "signing a JWT in Python" python3-jwt /usr/lib/python3/dist-packages/jwt/__init__.py
	need "the app of the guide" python3-flask /usr/lib/python3/dist-packages/flask/__init__.py
	need "the app of the guide" python3-requests /usr/lib/python3/dist-packages/requests/__init__.py
	need "signing a JWT in PHP" php-cli php
	need "Redis client redis-rb" ruby-redis /usr/share/rubygems-integration/all/specifications/redis-*.gemspec
	need "Redis client hiredis" libhiredis-dev /usr/include/hiredis/hiredis.h
	need "TLS client of a small device" libbearssl-dev /usr/include/bearssl/bearssl.h
	need "store of a cluster" postgresql /usr/lib/postgresql/*/bin/postgres postgres
	need "connection pooler for PostgreSQL" pgbouncer pgbouncer
	need "proxy in front of a node" haproxy haproxy
	need "proxy in front of a node" caddy caddy
	need "proxy in front of a node" apache2-bin apache2
	need "registry ZooKeeper" zookeeper /usr/share/java/zookeeper.jar
	need "registry ZooKeeper" default-jre-headless java
	need "example of a device" default-jdk-headless javac
	need "registry etcd" etcd-server etcd
	need "rules of alerts" prometheus promtool
	need "network of the test lab" iproute2 ip
	need "network of the test lab" nftables nft
	need "network of the test lab" util-linux nsenter
	need "rpm package" rpm rpm
}

needFrameworks() {
	need "the manual's code for Flask" python3-flaskext.wtf /usr/lib/python3/dist-packages/flask_wtf/__init__.py
	need "the manual's code for Django" python3-django /usr/lib/python3/dist-packages/django/__init__.py
	need "the manual's code for Rails" ruby-railties /usr/share/rubygems-integration/all/specifications/railties-*.gemspec
	need "the manual's code for Rails" ruby-activejob /usr/share/rubygems-integration/all/specifications/activejob-*.gemspec
	need "the manual's code for Rails" ruby-jwt /usr/share/rubygems-integration/all/specifications/jwt-*.gemspec
	need "the manual's code for Rails" puma puma
	need "the manual's code for Laravel" php-laravel-framework /usr/share/php/Illuminate/Foundation/Application.php
	need "the manual's code for Laravel" php-guzzlehttp-guzzle /usr/share/php/GuzzleHttp/autoload.php
}

needEmulator() {
	need "virtual machine" qemu-system-x86 qemu-system-x86_64
	need "files of the virtual machine" cpio cpio
}

needGuestTools() {
	needEmulator
	need "disks of the virtual machine" qemu-utils qemu-img
	need "disks of the virtual machine" e2fsprogs mke2fs
	need "Debian for the virtual machine" mmdebstrap mmdebstrap
	need "the binary for arm64" qemu-user qemu-aarch64
	need "a page from the virtual machine" chromium-headless-shell chromium-headless-shell
}

# npmInstall DIR installs the packages of a lock file. Those in npm's cache need no network.
npmInstall() {
	npm ci --prefix "$1" --prefer-offline --ignore-scripts --no-audit --no-fund --silent
}

# modules installs the npm packages of a folder of the repository, as their lock file says.
modules() {
	clients=$(dirname "$0")/../$1
	if [ -f "$clients/node_modules/.package-lock.json" ] && [ ! "$clients/package-lock.json" -nt "$clients/node_modules/.package-lock.json" ]; then
		echo "found    $clients/node_modules ($2)"
	else
		echo "install  $clients/node_modules ($2)"
		npmInstall "$clients"
	fi
}

# updateCopies updates the installed copies of the JavaScript package, because npm copies the
# package only when it installs.
updateCopies() {
	for copy in "$sdk"/../../examples/node_modules/gopush "$sdk"/../../test/clients/*/node_modules/gopush; do
		[ -d "$copy" ] && [ ! -L "$copy" ] || continue
		for part in dist package.json service-worker.js; do
			if ! diff -r "$sdk/$part" "$copy/$part" >/dev/null 2>&1; then
				rm -rf "${copy:?}/$part"
				cp -R "$sdk/$part" "$copy"
			fi
		done
	done
}

# buildSDK compiles the JavaScript package, unless its output is newer than its source.
buildSDK() {
	modules sdk/js "the dependencies of the JavaScript package"
	output=$sdk/dist/cjs/package.json # the build writes this file last
	if [ -f "$output" ] && [ -f "$sdk/embedded/gopush.js" ] &&
		[ -z "$(find "$sdk/src" "$sdk/scripts" "$sdk"/*.json "$sdk"/*.js -newer "$output")" ]; then
		echo "found    $sdk/dist (the JavaScript package)"
		return
	fi
	echo "build    $sdk/dist (the JavaScript package)"
	rm -rf "$sdk/dist"
	npm run --prefix "$sdk" --silent build >&2
}

# copyElement puts the element's file into the Python package, where Django looks for static files.
copyElement() {
	static=$sdk/../python/src/gopush/static
	mkdir -p "$static"
	cmp -s "$sdk/dist/gopush.js" "$static/gopush.js" || cp "$sdk/dist/gopush.js" "$static"
}

# buildReleasedSDK builds the JavaScript package of the latest release in bin, from the git history.
# It also installs that release's test project, which uses the package.
buildReleasedSDK() {
	root=$(dirname "$0")/..
	commit=$(awk '/^[0-9]/ { print $2; exit }' "$root/internal/testkit/server/releases.txt")
	released=bin/js-$commit
	if [ -f "$root/$released/test/clients/sdk/node_modules/.package-lock.json" ]; then
		echo "found    $released (the released JavaScript package)"
		return
	fi
	echo "build    $released (the released JavaScript package)"
	mkdir -p "$root/$released"
	git -C "$root" archive "$commit" sdk/js test/clients/sdk | tar -x -C "$root/$released"
	npmInstall "$root/$released/sdk/js"
	npm run --prefix "$root/$released/sdk/js" --silent build >&2
	npmInstall "$root/$released/test/clients/sdk"
}

# unpackReactNative installs the JavaScript of React Native without its dependencies, of which the
# test of its globals needs only a few. The version is that of the test with Metro.
unpackReactNative() {
	modules test/clients/native "the libraries of React Native's globals"
	[ ! -d "$clients/node_modules/react-native" ] || return 0
	version=$(awk -F '"' '$2 == "react-native" { print $4 }' "$clients/../metro/package.json")
	(
		cd "$clients/node_modules"
		archive=$(npm pack --prefer-offline --silent "react-native@$version")
		tar -xzf "$archive" package/index.js package/Libraries package/src
		rm "$archive"
		mv package react-native
	)
}

# fromCondaForge WHY PACKAGE PROGRAM installs into bin a program that Debian lacks.
fromCondaForge() {
	bin=$(cd "$(dirname "$0")/.." && pwd)/bin
	if there "$3" || there "$bin/$3"; then
		echo "found    $3 ($1)"
		return
	fi
	for installer in micromamba mamba conda; do
		there "$installer" || continue
		echo "install  $2 ($1)"
		"$installer" create -y -q -p "$bin/conda/$2" -c conda-forge "$2" >/dev/null
		ln -sf "conda/$2/bin/$3" "$bin/$3"
		return
	done
	echo "missing  $3 ($1); install it, or install micromamba, mamba or conda" >&2
	exit 1
}

install() {
	if ! command -v apt-get >/dev/null 2>&1; then
		echo "This is not a Debian or Ubuntu; install with the package manager of your system:$missing" >&2
		exit 1
	fi
	as_root=
	[ "$(id -u)" = 0 ] || as_root=sudo
	case " $missing " in *" gcc "*) missing="$missing libc6-dev" ;; esac
	echo "install $missing"
	$as_root apt-get update -qq
	# shellcheck disable=SC2086 # a list of packages
	$as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing >/dev/null
}

case ${1:-tests} in
peers) needServers ;;
guest) needGuestTools ;;
million) needEmulator ;;
frameworks) needFrameworks ;;
sdk | examples | lint | generate | site) needJavaScript ;;
tests)
	needServers
	needJavaScript
	needTestTools
	;;
esac
[ -z "$missing" ] || install
case ${1:-tests} in
refresh | sdk | examples | lint | tests)
	buildSDK
	updateCopies
	copyElement
	;;
esac
case ${1:-tests} in
examples | lint | tests) modules examples "the libraries of the examples" ;;
esac
case ${1:-tests} in
generate | lint | tests) modules tools/js "Prettier, ESLint, the generator of types and the checks of npm packages" ;;
esac
case ${1:-tests} in
lint | tests) sh "$(dirname "$0")/../sdk/python/tasks.sh" deps ;;
esac
case ${1:-tests} in
metro) modules test/clients/metro "React Native and Metro" ;;
site) modules tools/site "VitePress" ;;
tests)
	modules test/clients/node "ioredis, node-redis and other libraries for backends"
	modules test/clients/centrifuge "centrifuge-js"
	modules test/clients/cent "cent.js"
	modules test/clients/pusher "pusher-js, laravel-echo and pusher"
	modules test/clients/tutorial "the libraries of the tutorial and the recipes"
	modules test/clients/sdk "Vite and the frameworks for the tests of the JavaScript package"
	modules test/clients/react18 "React 18"
	unpackReactNative
	modules test/clients/axe "axe-core, which checks the console"
	modules test/clients/durablestreams "the conformance suite of Durable Streams"
	buildReleasedSDK
	fromCondaForge "the Helm chart" kubernetes-helm helm
	fromCondaForge "the Compose file" docker-compose docker-compose
	;;
esac
