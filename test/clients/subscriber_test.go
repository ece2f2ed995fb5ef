package clients

import (
	"fmt"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestSubscriberReceivesPushes(t *testing.T) {
	t.Parallel()
	for _, engine := range testkit.Engines {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			n := testkit.StartNode(t, "--engine", engine)
			modern, old := n.Subscribe("k", "", "1"), n.Subscribe("k")
			n.Push("k", `{"a" : 1}`, "?expire=0")
			n.Push("k", `not json`, "?expire=60")
			expectMessages(t, modern, `{"msg":{"a":1},"mid":`, `{"msg":"not json","mid":`)
			expectMessages(t, old, `{"msg":"{\"a\" : 1}","mid":`, `{"msg":"not json","mid":`)
		})
	}
}

func expectMessages(t *testing.T, p *testkit.RawConn, prefixes ...string) {
	t.Helper()
	for _, want := range prefixes {
		if got := p.ReadMessage(); !strings.HasPrefix(got, want) || !strings.HasSuffix(got, `,"gid":0}`) {
			t.Fatalf("got %s, want %s…,\"gid\":0}", got, want)
		}
	}
}

func TestHeartbeatsAreAnswered(t *testing.T) {
	t.Parallel()
	for _, engine := range testkit.Engines {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			n := testkit.StartNode(t, "--engine", engine)
			p := testkit.Dial(t, n.Public[0])
			// The command and a heartbeat are in one packet.
			p.Send(testkit.EncodeCommand("sub", "k", "30") + "h")
			p.Expect("+h\r\n+h\r\n")
			p.Send("hh\r\nh")
			p.Expect("+h\r\n+h\r\n+h\r\n")
			p.Send("x")
			p.ExpectEnd("")
		})
	}
}

func TestResumeDeliversLongBacklog(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	const count = 500
	for i := range count {
		n.Push("k", fmt.Sprint(i), "?expire=60")
	}
	p := n.Subscribe("k", "", "1", "0")
	for i := range count {
		if got, want := p.ReadMessage(), fmt.Sprintf(`{"msg":%d,"mid":`, i); !strings.HasPrefix(got, want) {
			t.Fatalf("got %s, want %s…", got, want)
		}
	}
	n.Push("k", `"live"`, "?expire=0")
	if got, want := p.ReadMessage(), `{"msg":"live","mid":`; !strings.HasPrefix(got, want) {
		t.Fatalf("got %s, want %s…", got, want)
	}
}
