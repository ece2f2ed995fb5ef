package backends

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"testing"

	"gopush/client"
)

// A callbackCase says what an app learns of an event if it lacks an optional callback.
type callbackCase struct {
	app      string // see newApps
	callback string // empty if the SDK has no callback for the event
	event    event  // nil if the callback is told of no gap, refusal or end
	// learns is a regular expression for all that the app prints besides its messages. Without an
	// event, it says why the app misses nothing.
	learns string
}

const nothing = ""

func callbackCases() []callbackCase {
	const (
		goGap         = `WARN gopush: missed messages are no longer stored.* key=room:\w+ after=\S+ from=\S+`
		goInterrupted = `WARN gopush: the subscription is interrupted.* key=room:\w+ err=`
		goRefused     = `Subscribe returns: .*token refused.*`
		jsGap         = `gopush: room:\w+: messages may have been missed; pass onGap.*`
		jsEnded       = `gopush: \w+:\w+: the subscription has ended \(`
		jsInterrupted = `gopush: room:\w+: the subscription is interrupted \(`
		sampleGap     = `missed messages .*`
		sampleEnded   = `the subscription has ended: `
		badPosition   = `[Cc]annot read the position of .*API key.*`
		failsRequest  = "the node gets the status 404, reports it, and gives the client a temporary error"
	)
	return []callbackCase{
		{"go", "Config.OnGap", gapAtStart, goGap},
		{"go", "Config.OnGap", gapBeforeFirstMessage, goInterrupted + `.*\n` + goGap},
		{"go", "Config.OnGap", olderMessagesAreGone, nothing},
		{"go", "Config.OnGap", onlyNewestMessageIsSent, nothing},
		{"go", "Config.OnAckError", receiptsAreRefused, `WARN gopush: an acknowledgement has failed.* key=room:\w+ err=.*bad_id.*`},
		{"go", "Config.OnDisconnect", nodeIsUnreachable, goInterrupted + `.*connection refused"`},
		{"go", "Config.OnDisconnect", nodeOfManyKeysIsUnreachable, goInterrupted + `.*connection refused"`},
		{"go", "Config.OnDisconnect", tokenFunctionFails, goInterrupted + `.*the backend is down"`},
		{"go", "Config.OnDisconnect", userIsBanned, goInterrupted + `.*\n` + goRefused},
		{"go", "Config.GetToken", keyIsRefused, goRefused},
		{"go", "Config.GetToken", tokenExpires, goRefused},
		{"go", "", positionIsRefused, `WARN gopush: ` + badPosition},
		{"go", "Config.OnConnect", nil, "it reports a success"},
		{"go", "Config.Dial", nil, "it replaces a default"},
		{"go", "Config.Backoff", nil, "it replaces a default"},
		{"go", "PublisherConfig.Backoff", nil, "it replaces a default"},
		{"go", "Hooks.Connect", nil, failsRequest},
		{"go", "Hooks.Refresh", nil, failsRequest},
		{"go", "Hooks.Subscribe", nil, failsRequest},
		{"go", "Hooks.SubRefresh", nil, failsRequest},
		{"go", "Hooks.Publish", nil, failsRequest},
		{"go", "Hooks.RPC", nil, failsRequest},

		{"javascript", "onGap", gapAtStart, jsGap},
		{"javascript", "onGap", gapBeforeFirstMessage, jsGap},
		{"javascript", "onGap", olderMessagesAreGone, nothing},
		{"javascript", "onGap", onlyNewestMessageIsSent, nothing},
		{"javascript", "onGap", unstoredKeyReconnects, nothing},
		{"javascript", "onState", keyIsRefused, jsEnded + `forbidden\).*`},
		{"javascript", "onState", userIsBanned, jsEnded + `disconnected\).*`},
		{"javascript", "onState", clientIsClosed, jsEnded + `closed\).*`},
		{"javascript", "onState", nodeIsUnreachable, jsInterrupted + `offline\).*`},
		{"javascript", "onState", nodeOfManyKeysIsUnreachable, jsInterrupted + `offline\).*`},
		{"javascript", "onState", urlWithPasswordIsUnreachable, jsInterrupted + `offline\): \w+://\*\*\*@127.*`},
		{"javascript", "onState", tokenFunctionFails, jsInterrupted + `token_failed\).*the backend is down`},
		{"javascript", "onState", userSignsOut, nothing},
		{"javascript", "onState", userHasNoLogin, nothing},
		{"javascript", "", receiptsAreRefused, `gopush: room:\w+: the node has refused a receipt.*`},
		{"javascript", "", positionIsRefused, `gopush: ` + badPosition},
		{"javascript", "token", nil, "a key that needs a token is refused, which onState covers"},
		{"javascript", "keyToken", nil, "a key that needs a token is refused, which onState covers"},
		{"javascript", "onMessage", nil, "an app without it wants no messages"},
		{"javascript", "onDelete", nil, "the app has got the deleted messages"},
		{"javascript", "fetch", nil, "it replaces a default"},
		{"javascript", "renderItem", nil, "it replaces a default"},
		{"javascript", "onItemClick", nil, "it reports a click"},
		{"javascript", "onActionClick", nil, "it reports a click"},

		{"react", "onGap", gapAtStart, jsGap},
		{"react", "", keyIsRefused, jsEnded + `forbidden\).*`},
		{"react", "", userIsBanned, jsEnded + `disconnected\).*`},
		{"react", "", userSignsOut, nothing},

		// The Python SDK does not subscribe, and its other calls raise their errors.
		{"python", "json_default", dataIsNotJSON, `push raises: .*json_default.*`},
		{"python", "", positionIsRefused, badPosition},

		{"fetch.js", "onGap", gapAtStart, sampleGap},
		{"fetch.js", "onRefused", keyIsRefused, sampleEnded + `.*token.*`},
		{"fetch.js", "onRefused", keyIsInvalid, sampleEnded + `.*bad_key.*`},
		{"fetch.js", "onRefused", tokenExpires, sampleEnded + `.*token.*`},
		{"fetch.js", "onRefused", userIsBanned, sampleEnded + `disconnected`},
		{"websocket.js", "onGap", gapAtStart, sampleGap},
		{"websocket.js", "onRefused", keyIsRefused, sampleEnded + `token_refused`},
		{"websocket.js", "onRefused", keyIsInvalid, sampleEnded + `bad_command.*`},
		{"websocket.js", "onRefused", tokenExpires, sampleEnded + `token_refused`},
		{"websocket.js", "onRefused", userIsBanned, sampleEnded + `disconnected`},
		{"websocket.js", "", nodeIsUnreachable, `(reconnecting after 1006.*\n?)+`},
		{"EventSource", "", gapAtStart, sampleGap},
		{"EventSource", "", keyIsRefused, `(the subscription was refused or closed.*\n?)+`},
		{"Centrifuge", "", gapAtStart, sampleGap},
		{"Centrifuge", "", keyIsRefused, sampleEnded + `permission denied`},
		{"Centrifuge", "", userIsBanned, `the connection has ended: .*`},
	}
}

// An app that keeps every default learns of each gap, refusal and end, and of nothing else.
func TestAppsWithoutCallbacks(t *testing.T) {
	t.Parallel()
	apps, node := newApps(t), startCallbackNode(t)
	for i, c := range callbackCases() {
		if c.event == nil {
			continue
		}
		t.Run(c.app+"/"+c.event.name(), func(t *testing.T) {
			t.Parallel()
			s := newScene(t, node, apps[c.app], fmt.Sprint("case", i))
			c.event(s)
			s.expectReport(c.learns)
		})
	}
}

func TestEveryOptionalCallbackHasACase(t *testing.T) {
	t.Parallel()
	const sampleDefault = `\b(on[A-Z]\w*) = `
	callbacks := map[string][]string{
		"go": slices.Concat(funcFields[client.Config](), funcFields[client.PublisherConfig](), funcFields[client.Hooks]()),
		"javascript": findInFiles(t, `(?m)^  (\w+)\?(?:: \(.*=>|\()`, "sdk/js/src/server/*.ts", "sdk/js/src/react/*.ts",
			"sdk/js/src/inbox/props.ts", "sdk/js/src/browser/client.ts", "sdk/js/src/browser/options.ts",
			"sdk/js/src/browser/push.ts", "sdk/js/src/browser/inbox*.ts"),
		"python": findInFiles(t, `(\w+): Callable\[.*\] \| None = None`, "sdk/python/src/gopush/*client.py",
			"sdk/python/src/gopush/*writer.py", "sdk/python/src/gopush/_webhook.py", "sdk/python/src/gopush/_calls/*.py"),
		"fetch.js":     findInFiles(t, sampleDefault, "docs/start/receive/fetch.js"),
		"websocket.js": findInFiles(t, sampleDefault, "docs/start/receive/websocket.js"),
	}
	for app, names := range callbacks {
		var listed []string
		for _, c := range callbackCases() {
			if c.app == app && c.callback != "" {
				listed = append(listed, c.callback)
			}
		}
		if got, want := sortedSet(listed), sortedSet(names); !slices.Equal(got, want) {
			t.Errorf("%s: the table has the callbacks %v, want %v", app, got, want)
		}
	}
}

func sortedSet(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// funcFields returns the fields of T that are functions, as in "Config.OnGap".
func funcFields[T any]() (names []string) {
	typ := reflect.TypeFor[T]()
	for field := range typ.Fields() {
		if field.IsExported() && field.Type.Kind() == reflect.Func {
			names = append(names, typ.Name()+"."+field.Name)
		}
	}
	return names
}

// findInFiles returns the first group of each match of expr in the repository's files that match
// the patterns.
func findInFiles(t *testing.T, expr string, patterns ...string) (found []string) {
	t.Helper()
	re := regexp.MustCompile(expr)
	for _, pattern := range patterns {
		names, err := filepath.Glob("../../" + pattern)
		if len(names) == 0 {
			t.Fatalf("no file matches %s (%v)", pattern, err)
		}
		for _, name := range names {
			for _, match := range re.FindAllStringSubmatch(readText(t, name), -1) {
				found = append(found, match[1])
			}
		}
	}
	return found
}

func readText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
