package access

import (
	"fmt"
	"strings"
	"testing"
)

// writerToken returns a subscription token of the user 42, with the given claim "allow" unless that
// is nil.
func writerToken(t *testing.T, key string, allow any) string {
	t.Helper()
	c := claims{"sub": "42", "channel": key}
	if allow != nil {
		c["allow"] = allow
	}
	return sign(t, c)
}

func TestTokenLetsOneSubscriberPublish(t *testing.T) {
	t.Parallel()
	n, _ := startWithConfig(t, `rules = ["rule:=subscribe:users"]
		namespace = [
			{prefix = "public:", subscribe = "everybody"},
			{prefix = "closed:", publish = "nobody"},
			{prefix = "closed:child:", subscribe = "users"},
			{prefix = "own:", personal = true},
		]`)
	pub := []string{"pub"}
	for _, test := range []struct {
		key   string
		allow any
		want  string
	}{
		{"stage", pub, "ok"},
		{"stage", []string{"hst", "pub"}, "ok"},
		{"stage", map[string]string{"1": "pub"}, "ok"}, // PHP writes this for a filtered array.
		{"stage", nil, "103"},
		{"stage", []string{"sub", "prs"}, "103"},
		{"stage", "pub", "103"},
		{"stage", true, "103"},
		{"public:1", pub, "ok"}, // The subscription itself needs no token.
		{"public:1", nil, "103"},
		{"closed:1", pub, "103"},
		{"closed:child:1", pub, "103"},
		{"rule:1", pub, "103"},
		{"own:#42", pub, "ok"},
		{"own:#43", pub, "103"},
	} {
		c, name := connectAs(t, n, "42"), fmt.Sprintf("allow = %v in %s", test.allow, test.key)
		expectOutcome(t, name+", before", c.try(test.key, "publish"), "103")
		expectOutcome(t, name+", subscribe", c.ask("subscribe", `{"channel":%q,"token":%q}`, test.key, writerToken(t, test.key, test.allow)), "ok")
		expectOutcome(t, name, c.try(test.key, "publish"), test.want)
		expectOutcome(t, name+", in another key", c.try("public:2", "subscribe", "publish"), "ok 103")
		expectOutcome(t, name+", afterwards", c.try(test.key, "unsubscribe", "publish"), "ok 103")
	}

	forged := signWithSecret(t, "another secret, which is long enough", claims{"sub": "42", "channel": "public:1", "allow": pub})
	c := connectAs(t, n, "42")
	expectOutcome(t, "subscribe with a forged token", c.ask("subscribe", `{"channel":"public:1","token":%q}`, forged), "103")
	expectOutcome(t, "publish with a forged token", c.try("public:1", "publish"), "103")

	c = connectStrict(t, n, sign(t, claims{"sub": "42", "channels": []string{"stage"}, "allow": pub}))
	expectOutcome(t, "publish with a connection token", c.try("stage", "publish"), "103")
}

func TestPermissionToPublishFollowsTokenAndSettings(t *testing.T) {
	t.Parallel()
	n, reload := startWithConfig(t, "")
	c := connectAs(t, n, "42")
	use := func(command string, allow any) {
		expectOutcome(t, command, c.ask(command, `{"channel":"stage","token":%q}`, writerToken(t, "stage", allow)), "ok")
	}

	use("subscribe", nil)
	use("sub_refresh", []string{"pub"})
	expectOutcome(t, "publish with the new token", c.try("stage", "publish"), "ok")
	c.expectPush(`"user":"42"`)

	use("sub_refresh", nil)
	expectOutcome(t, "publish with a reader's token again", c.try("stage", "publish"), "103")

	use("sub_refresh", []string{"pub"})
	reload(`namespace = [{prefix = "stage", publish = "nobody"}]`)
	expectOutcome(t, "publish after the reload", c.try("stage", "publish"), "103")
}

func TestSubscribeHookLetsOneSubscriberPublish(t *testing.T) {
	t.Parallel()
	// Each key ends with the value of "allow" that the hook returns for it.
	backend := startBackend(t, func(_, channel string) string {
		return fmt.Sprintf(`{"result":{"allow":%s}}`, strings.TrimPrefix(channel, "stage:"))
	})
	n, _ := startWithConfig(t, fmt.Sprintf(`hooks.subscribe = %q
		namespace = [{prefix = "stage:", subscribe = "backend"}]`, backend))
	c := connectAs(t, n, "42")
	for allow, want := range map[string]string{`["pub"]`: "ok", `["sub"]`: "103", `[]`: "103", `null`: "103", `true`: "103"} {
		got := c.try("stage:"+allow, "publish", "subscribe", "publish", "unsubscribe", "publish")
		expectOutcome(t, "allow = "+allow, got, "103 ok "+want+" ok 103")
	}
}
