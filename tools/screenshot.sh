#!/bin/sh
# Takes the screenshots of the console from a running node:
#
#   screenshot.sh guides     docs/operate/console-try.png and console-why.png, in a few seconds
#   screenshot.sh overview   docs/operate/console.png, under a changing load from gopush-bench
#
# It needs bin/gopush, bin/gopush-bench, chromium, chromedriver and pngquant. The overview takes 15
# minutes, the period that its charts show. For a quick trial, set PHASE to a few seconds.
set -eu
cd "$(dirname "$0")/.."

phase=${PHASE:-180}
temp=$(mktemp -d)
node='' load='' driver=''
trap 'kill $driver $load $node 2>/dev/null || true; wait; rm -rf "$temp"' EXIT
trap 'exit 1' INT TERM

# await_line PATTERN FILE PID waits until a process has written a line to its log file.
await_line() {
	until grep -qs "$1" "$2"; do
		kill -0 "$3" 2>/dev/null || { cat "$2" >&2; exit 1; }
		sleep 1
	done
}

cp bin/gopush "$temp/gopush"
"$temp/gopush" serve --node push-1 --data "$temp/data" \
	--public 127.0.0.1:0 --admin 127.0.0.1:0 --ops 127.0.0.1:0 >"$temp/log" 2>&1 &
node=$!
await_line '^  ops ' "$temp/log" $node
public=$(awk '$1 == "public" { print $2 }' "$temp/log")
admin=$(awk '$1 == "admin" { print $2 }' "$temp/log")

# start_load CONNECTIONS RATE SECONDS pushes stored messages while clients disconnect and resume.
start_load() {
	bin/gopush-bench mixed --server "$public" --admin "$admin" --pid $node --runs 1 \
		--protocol ws --connections "$1" --rate "$2" --messages $(($2 * $3)) --churn 10 &
	load=$!
}

# webdriver PATH JSON sends a command to ChromeDriver and prints the response.
webdriver() {
	curl -fsS -d "$2" "$driver_url$1"
}

# capture PAGE SELECTOR HEIGHT NAME writes a page of the console to docs/operate/NAME.png, as soon as
# the page has drawn the element that SELECTOR matches.
capture() {
	# Chromium does not start as root without --no-sandbox.
	session=$(webdriver '' '{"capabilities": {"alwaysMatch": {"timeouts": {"implicit": 60000}, "goog:chromeOptions": {
		"args": ["--headless", "--no-sandbox", "--disable-gpu", "--hide-scrollbars"],
		"mobileEmulation": {"deviceMetrics": {"width": 1280, "height": '"$3"', "pixelRatio": 1.5, "mobile": false, "touch": false}}}}}}')
	session=/$(echo "$session" | sed 's/.*"sessionId":"\([^"]*\)".*/\1/')
	webdriver "$session/url" "{\"url\": \"http://$admin/#/$1\"}" >/dev/null
	webdriver "$session/element" "{\"using\": \"css selector\", \"value\": \"$2\"}" >/dev/null
	sleep 3 # The current values arrive once a second.
	curl -fsS "$driver_url$session/screenshot" | cut -d '"' -f 4 | base64 -d >"$temp/$4.png"
	curl -fsS -X DELETE "$driver_url$session" >/dev/null
	pngquant --force --strip --nofs --output "docs/operate/$4.png" 128 "$temp/$4.png"
}

# guides shows the first page, and a user whose laptop has missed a message that the phone has got.
guides() {
	capture try .try 770 console-try
	GOPUSH_TOKEN=$("$temp/gopush" token --addr "$admin" inbox:42 --user 42)
	export GOPUSH_TOKEN
	"$temp/gopush" push --addr "$admin" inbox:42 '{"text":"Your order is paid"}'
	"$temp/gopush" sub --addr "$public" inbox:42 --device laptop --count 1
	"$temp/gopush" push --addr "$admin" inbox:42 '{"text":"Your order has shipped"}'
	"$temp/gopush" sub --addr "$public" inbox:42 --device phone --count 2
	capture key/inbox:42 .states 760 console-why
}

overview() {
	for step in '1000 100' '2000 150' '4000 250' '3000 200'; do
		start_load $step "$phase"
		wait $load
	done
	start_load 5000 300 $((phase + 60)) # This load is still running during the screenshot.
	sleep "$phase"
	capture '' '.nodes .row' 413 console
}

chromedriver --port=0 >"$temp/driver" 2>&1 &
driver=$!
await_line 'successfully on port' "$temp/driver" $driver
driver_url=http://127.0.0.1:$(sed -n 's/.*successfully on port \([0-9]*\).*/\1/p' "$temp/driver")/session

case ${1:-} in
guides | overview) "$1" ;;
*) echo "usage: screenshot.sh guides|overview" >&2 && exit 2 ;;
esac
