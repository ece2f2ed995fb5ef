package limits

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// malformedRESP lists inputs that violate the command grammar or a limit. The node must reject each
// one without waiting for more bytes.
var malformedRESP = []struct{ name, sent string }{
	{"no count", "*\r\n"},
	{"a count that is a word", "*x"},
	{"a count of 0", "*0\r\n"},
	{"a negative count", "*-1"},
	{"a count with a plus", "*+3"},
	{"a count with a space", "* 3"},
	{"a count with a fraction", "*3.0"},
	{"a count above the limit", "*16385\r\n"},
	{"a count of a billion", "*1000000000"},
	{"a count that overflows int64", "*9223372036854775808"},
	{"a count that overflows uint64", "*18446744073709551619"},
	{"digits without end", "*" + strings.Repeat("0", 100)},
	{"a count that ends with LF", "*3\n"},
	{"a count that ends with CR and no LF", "*3\rx"},
	{"an integer as argument", "*3\r\n:3"},
	{"a simple string as argument", "*3\r\n+sub"},
	{"an array as argument", "*3\r\n*1"},
	{"bytes without a length as argument", "*3\r\nsub"},
	{"an empty line as argument", "*3\r\n\r\n"},
	{"no length", "*3\r\n$\r\n"},
	{"a length that is a word", "*3\r\n$x"},
	{"a negative length", "*3\r\n$-1"},
	{"a length of a gigabyte", "*3\r\n$1073741824\r\n"},
	{"a length of 2^31", "*3\r\n$2147483648"},
	{"a length of 2^32 and 3", "*3\r\n$4294967299"},
	{"a length that overflows int64", "*3\r\n$9223372036854775808"},
	{"a length that overflows uint64", "*3\r\n$18446744073709551619"},
	{"a length above the limit", "*3\r\n$3\r\nsub\r\n$65537\r\n"},
	{"a length that ends with LF", "*3\r\n$3\n"},
	{"data longer than its length", "*3\r\n$3\r\nsubx"},
	{"data shorter than its length", "*3\r\n$5\r\nsub\r\n$1"},
	{"data that ends with LF", "*3\r\n$3\r\nsub\n"},
	{"data that ends with CR and no LF", "*3\r\n$3\r\nsub\r$"},
	// The Java client makes this mistake: it counts the length in UTF-16 units instead of bytes.
	{"a length in UTF-16 units", "*3\r\n$3\r\nsub\r\n$4\r\nžluť\r\n$2\r\n30\r\n"},
	{"NUL", "\x00"},
	{"an inline command", "PING\r\n"},
	{"a reply", "+OK\r\n"},
	{"an SSH banner", "SSH-2.0-OpenSSH_9.6\r\n"},
	{"HTTP/0.9", "GET /\r\n"},
	{"HTTP/2", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"},
}

func TestMalformedRESP(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--first-packet-timeout", "1h"}, func(t *testing.T, n *testkit.Node) {
		w := testkit.NewWitness(n)
		for _, tt := range malformedRESP {
			t.Run(tt.name, func(t *testing.T) { n.WithT(t).ExpectCommandRejected(tt.sent) })
		}
		w.Check(t)
	})
}

// The node also detects each error if the input arrives one byte at a time.
func TestMalformedRESPInPieces(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--first-packet-timeout", "1h"}, func(t *testing.T, n *testkit.Node) {
		for _, tt := range malformedRESP {
			t.Run(tt.name, func(t *testing.T) {
				p := testkit.Dial(t, n.Public[0])
				for i := range len(tt.sent) {
					p.TrySend(tt.sent[i : i+1])
				}
				p.ExpectEnd("-p\r\n")
			})
		}
	})
}

// A client that sends megabytes of garbage without reading is disconnected. Other clients are not
// affected.
func TestGarbageInputClosesConnection(t *testing.T) {
	testenv.Slow(t)
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		w := testkit.NewWitness(n)
		for i, sent := range []string{
			strings.Repeat("\xff", 4<<20),
			strings.Repeat("*", 4<<20),
			strings.Repeat("A", 4<<20),
			"*3\r\n$3\r\nsub\r\n$4000\r\n" + strings.Repeat("k", 4<<20),
			testkit.EncodeCommand("sub", "k", "30") + "h" + strings.Repeat("x", 4<<20),
			testkit.WSHandshake("k", "") + strings.Repeat("\xff", 4<<20),
		} {
			t.Run(fmt.Sprint(i), func(t *testing.T) {
				p := testkit.Dial(t, n.Public[0])
				go p.TrySend(sent) // The write ends when the node closes the connection.
				p.SetReadDeadline(time.Now().Add(testkit.WaitTimeout))
				if _, err := io.Copy(io.Discard, p.Reader); os.IsTimeout(err) {
					t.Fatalf("the node has not closed the connection after %v", testkit.WaitTimeout)
				}
				w.Check(t)
			})
		}
	})
}
