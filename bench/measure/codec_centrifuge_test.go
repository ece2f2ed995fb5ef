package measure

import (
	"strings"
	"testing"

	"gopush/internal/wire/ws"
)

// frames returns a handshake response followed by one server frame for each text.
func frames(texts ...string) string {
	out := []byte("HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n\r\n")
	for _, text := range texts {
		out = ws.AppendFrame(out, ws.Text, false, []byte(text))
	}
	return string(out)
}

func TestCentrifugeClientsParseEachLineOfFrame(t *testing.T) {
	t.Parallel()
	const (
		connected = `{"id":1,"connect":{"client":"c","version":"v","ping":25,"pong":true}}`
		ready     = `{"id":2,"subscribe":{"recoverable":true,"epoch":"g","offset":8}}`
		live      = `{"push":{"channel":"k","pub":{"data":"m1"}}}`
		stored    = `{"push":{"channel":"k","pub":{"data":"m2","offset":12}}}`
		missed    = `{"id":2,"subscribe":{"publications":[{"data":"m1","offset":1,"epoch":"xyz"},{"data":"m2","offset":2}],"recovered":true}}`
		foreign   = `{"push":{"channel":"k","pub":{"data":"m3","offset":13,"epoch":"xyz"}}}`
	)
	for _, texts := range [][]string{
		{connected, ready, live, stored, foreign},
		{connected + "\n" + ready + "\n" + live, stored + "\n" + foreign + "\n"},
		{connected, missed + "\n" + foreign},
	} {
		for _, step := range []int{1, 3, 1000} {
			const want = `subscribed, "m1", "m2", "m3"`
			if got := describeItems(t, newCentrifuge("h:1"), frames(texts...), step); got != want {
				t.Errorf("from %q, %d bytes at a time, parsed %s; want %s", texts, step, got, want)
			}
		}
	}
}

func TestCentrifugeClientsReadIDs(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int64{
		`{"push":{"channel":"k","pub":{"data":"m"}}}`:                            0,
		`{"push":{"channel":"k","pub":{"data":"m","offset":17976529800000404}}}`: 17976529800000404,
		`{"push":{"channel":"k","pub":{"data":"m","offset":13,"epoch":"xyz"}}}`:  13,
	} {
		if it, _, err := newCentrifuge("h:1").next(ws.AppendFrame(nil, ws.Text, false, []byte(text))); err != nil || it.id != want {
			t.Errorf("%s has ID %d, %v; want %d", text, it.id, err, want)
		}
	}
}

func TestCentrifugeClientsReportRefusal(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ text, want string }{
		{`{"id":1,"error":{"code":109,"message":"token expired"}}`, "token expired"},
		{`{"id":2,"error":{"code":103,"message":"permission denied"}}`, "permission denied"},
		{`{"push":{"channel":"k","unsubscribe":{"code":2500,"reason":"insufficient state"}}}`, "insufficient state"},
		{`{"push":{"channel":"k","pub":{"data":"m","offset":x}}}`, "offset"},
		{"{}\n" + `{"id":2,"error":{"code":106,"message":"limit exceeded"}}`, "limit exceeded"},
	} {
		frame := ws.AppendFrame(nil, ws.Text, false, []byte(tt.text))
		if it, _, err := newCentrifuge("h:1").next(frame); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s is %+v, %v; want an error with %q", tt.text, it, err, tt.want)
		}
	}
}
