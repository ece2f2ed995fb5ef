package clients

import (
	"context"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

func TestSendIntervalSpacesWritesOfItsNamespace(t *testing.T) {
	t.Parallel()
	const interval = 300 * time.Millisecond
	n := testkit.StartNode(t, "--loops", "1", "--namespace", `[{"prefix":"room:","send_interval":"300ms"}]`)
	viewers := []*testkit.RawConn{n.Subscribe("room:1"), n.Subscribe("room:1")}

	began := time.Now()
	for _, payload := range []string{"1", "2"} {
		n.Push("room:1", payload, "")
		for _, viewer := range viewers {
			viewer.Next()
		}
	}
	if elapsed := time.Since(began); elapsed < interval {
		t.Errorf("two writes took %v, want at least %v", elapsed, interval)
	}
}

// A moderator may delete a comment that is still waiting for its interval.
func TestDeletionDoesNotOvertakeItsMessage(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--loops", "1", "--namespace", `[{"prefix":"room:","send_interval":"1s"}]`)
	n.Subscribe("room:1")
	viewer := testkit.ConnectWire(t, n, `{"data":{"deletions":true}}`)
	viewer.Ask("subscribe", `{"channel":"room:1"}`)
	n.Push("room:1", `"hello"`, "")
	viewer.ExpectPush("room:1", `"hello"`)

	id, err := n.TryPushID("room:1", `"spam"`, "60")
	if err != nil {
		t.Fatal(err)
	}
	n.DeleteMessages("room:1", id)

	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitTimeout)
	defer cancel()
	for _, want := range []string{`"spam"`, `"deleted"`} {
		if _, frame, err := viewer.Conn.Read(ctx); !strings.Contains(string(frame), want) {
			t.Fatalf("the viewer got %q, %v; want a frame with %s", frame, err, want)
		}
	}
}
