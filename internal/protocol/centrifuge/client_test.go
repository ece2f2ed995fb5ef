package centrifuge

import (
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"
	"unsafe"
)

// Each idle connection keeps a client, so a further field would cost memory on every connection.
func TestClientStaysSmall(t *testing.T) {
	t.Parallel()
	if size := unsafe.Sizeof(client{}); size > 64 {
		t.Errorf("a client has %d bytes, want at most 64", size)
	}
}

func TestHooksLearnThatAClientUsesProtobuf(t *testing.T) {
	t.Parallel()
	for f, want := range map[format]string{frameJSON: "", eventJSON: "", frameProtobuf: "protobuf", lineProtobuf: "protobuf"} {
		if _, got := (&client{format: f}).Transport(); got != want {
			t.Errorf("format %d has the protocol %q, want %q", f, got, want)
		}
	}
}

func TestLoadedKeysAreBoundedAndLoseNoKey(t *testing.T) {
	t.Parallel()
	c := &client{traits: countsInbox}
	for i := range maxLoadedKeys + 10 {
		c.noteLoaded(strconv.Itoa(i))
		if !c.hasLoaded(strconv.Itoa(i)) {
			t.Fatalf("key %d does not count as loaded", i)
		}
	}
	if n := len(c.extras.loaded); n > maxLoadedKeys {
		t.Errorf("the client keeps %d keys, want at most %d", n, maxLoadedKeys)
	}
}

func TestClientGetsPartsAndExpiriesOnlyIfItAsks(t *testing.T) {
	t.Parallel()
	appended := controlMessage()
	appended.Payload, appended.Expires = []byte("1"), time.UnixMilli(5000)
	for asked, want := range map[traits]struct{ part, expiry bool }{
		0:                          {},
		readsStreams:               {part: true},
		countsInbox:                {expiry: true},
		readsStreams | countsInbox: {part: true},
	} {
		got := string((&client{format: frameJSON, traits: asked}).Encoding().Append(nil, "k", appended))
		if strings.Contains(got, `"stream":`) != want.part || strings.Contains(got, `"expires":5000`) != want.expiry {
			t.Errorf("a client with the traits %b gets %s, want %+v", asked, got, want)
		}
	}
}

func TestLoadedKeysAreKeptOnlyForAnInbox(t *testing.T) {
	t.Parallel()
	c := new(client)
	c.noteLoaded("k")
	if c.hasLoaded("k") {
		t.Error("a client without an inbox keeps the key")
	}
}

// A browser fails the connection unless the response confirms the subprotocol that it has offered.
func TestOfferOfProtobufIsConfirmed(t *testing.T) {
	t.Parallel()
	for offer, want := range map[string]string{"centrifuge-protobuf": "centrifuge-protobuf", "other": ""} {
		r := httptest.NewRequest("GET", "/connection/websocket", nil)
		r.Header.Set("Sec-WebSocket-Protocol", offer)
		if got := new(Protocol).Subprotocol(r); got != want {
			t.Errorf("the offer %q is answered with %q, want %q", offer, got, want)
		}
	}
}
