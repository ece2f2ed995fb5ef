package limits

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// maxDeliveryDelay is the longest acceptable delay of a message on a busy machine.
const maxDeliveryDelay = 5 * time.Second

// A subscriber that never reads is closed and counted once it has too many pending messages. Other
// subscribers receive every message on time, and the slow one receives the rest when it resumes.
func TestSlowSubscriber(t *testing.T) {
	testenv.Slow(t)
	for _, limit := range [][]string{{"--max-pending-bytes", "256KiB"}, {"--max-pending-messages", "4"}} {
		t.Run(limit[0][2:], func(t *testing.T) {
			testkit.ForEachEngine(t, limit, func(t *testing.T, n *testkit.Node) {
				slow, slowWS := testkit.Dial(t, n.Public[0]), testkit.Dial(t, n.Public[0])
				slow.Send(testkit.EncodeCommand("sub", "k", "60", "", "1", "0"))
				slow.Expect("+h\r\n")
				slowWS.Send(testkit.WSHandshake("k", "&ver=1&mid=0"))
				slowWS.ReadUpgrade().ExpectText("+h\r\n")
				ids := pushUntilSlow(t, n, 2)
				expectRestAfterResume(t, n, slow, ids)

				// The node logs at most one slow connection a second.
				logged := func() int { return strings.Count(n.Stderr.String(), "closed a slow connection") }
				testkit.Eventually(t, "a slow connection in the log", func() bool { return logged() > 0 })
				if lines, closed := logged(), n.ClosedCount("slow"); lines > 2 || closed != 2 {
					t.Errorf("%d lines about %v slow connections, want at most 2 about 2:\n%s", lines, closed, n.Stderr)
				}
			})
		})
	}
}

// pushUntilSlow pushes to the key k until the given number of slow connections have been closed. It
// returns the IDs of the messages that a fast subscriber received.
func pushUntilSlow(t *testing.T, n *testkit.Node, slow float64) (ids []int64) {
	t.Helper()
	fast, payload := n.Subscribe("k", "", "1"), strings.Repeat("x", 240<<10)
	begin := time.Now()
	for n.ClosedCount("slow") < slow {
		if time.Since(begin) > 2*testkit.WaitTimeout {
			t.Fatalf("no slow connection was closed after %d messages of 240 KiB", len(ids))
		}
		fast.SetDeadline(time.Now().Add(testkit.WaitTimeout))
		pushed := time.Now()
		n.Push("k", fmt.Sprintf(`"%d %s"`, len(ids), payload), "?expire=600")
		m := fast.Next()
		if took := time.Since(pushed); took > maxDeliveryDelay {
			t.Errorf("message %d arrived after %v", len(ids), took)
		}
		if want := fmt.Sprintf(`"%d x`, len(ids)); !strings.HasPrefix(string(m.Msg), want) {
			t.Fatalf("got %.20s, want %s…", m.Msg, want)
		}
		ids = append(ids, m.ID)
	}
	return ids
}

// expectRestAfterResume reads the messages that the slow subscriber was sent before it was closed,
// and then resumes on a new connection. It checks that the two connections together deliver all the
// given IDs.
func expectRestAfterResume(t *testing.T, n *testkit.Node, slow *testkit.RawConn, ids []int64) {
	t.Helper()
	slow.SetDeadline(time.Now().Add(testkit.WaitTimeout))
	got, prev := 0, int64(0)
	for {
		head, err := slow.Reader.ReadString('\n')
		if err != nil {
			break
		}
		size, err := strconv.Atoi(strings.Trim(head, "$\r\n"))
		if err != nil {
			t.Fatalf("got %q, want a message", head)
		}
		body := make([]byte, size+2)
		if _, err := io.ReadFull(slow.Reader, body); err != nil {
			break // The connection was closed in the middle of a message.
		}
		if m := testkit.ParseMessage(t, string(body[:size])); m.ID != ids[got] {
			t.Fatalf("message %d has ID %d, want %d", got, m.ID, ids[got])
		}
		prev = ids[got]
		got++
	}
	if got == len(ids) {
		t.Fatalf("the slow connection got all of %d messages", got)
	}
	again := n.Subscribe("k", "", "1", strconv.FormatInt(prev, 10))
	testkit.ExpectResumed(t, again, prev, ids[got:]...)
}
