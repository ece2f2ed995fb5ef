package wire_test

import (
	"errors"
	"strings"
	"testing"

	"gopush/internal/message"
	"gopush/internal/wire"
)

var validAcks = []struct {
	line, device, answer string
	id                   int64
}{
	{"ack 0 a\n", "a", "+k 0\r\n", 0},
	{"ack 17979642194297236 pump 17 ü\r\n", "pump 17 ü", "+k 17979642194297236\r\n", 17979642194297236},
	{"ack 1797964219429-7236 h\r\n", "h", "+k 1797964219429-7236\r\n", 17979642194297236},
	{"ack 18014398509481990 js\n", "js", "+k 18014398509481990\r\n", 18014398509481992},
	{"ack 4 " + strings.Repeat("d", 128) + "\r\n", strings.Repeat("d", 128), "+k 4\r\n", 4},
}

var invalidAcks = []string{
	"x", "ax", "4 d\n", "ACK", "ack\r", "*3", "ack \n", "ack 4\r\n", "ack 4 \r\n", "ack  4 d\n", "ack -4 d\n", "ack SECRET 4\n",
	"ack 9223372036854775808 d\n", "ack 4 a\tb\n", "ack 4 \xff\n", "ack 4 " + strings.Repeat("d", 129) + "\n",
	"ack " + strings.Repeat("0", 33) + " d\n", "ack " + strings.Repeat("4", 200),
}

func TestParseAckLine(t *testing.T) {
	t.Parallel()
	for _, tt := range validAcks {
		a, n, err := wire.ParseAckLine([]byte(tt.line + "hack"))
		answer := string(a.AppendAnswer(nil, nil))
		if err != nil || n != len(tt.line) || a.ID != tt.id || a.Device != tt.device || answer != tt.answer {
			t.Errorf("got %+v, %d, %v and the answer %q; want %+v", a, n, err, answer, tt)
		}
	}

	for _, line := range invalidAcks {
		if a, n, err := wire.ParseAckLine([]byte(line)); err == nil {
			t.Errorf("ParseAckLine(%q) = %+v, %d; want an error", line, a, n)
		}
	}
}

func FuzzParseAckLine(f *testing.F) {
	for _, tt := range validAcks {
		f.Add([]byte(tt.line))
	}
	for _, line := range invalidAcks {
		f.Add([]byte(line))
	}

	f.Fuzz(func(t *testing.T, in []byte) {
		a, n, err := wire.ParseAckLine(in)
		switch {
		case err != nil && strings.Contains(err.Error(), "SECRET"):
			t.Fatalf("the error quotes the input: %v", err)
		case err == nil && n == 0 && len(in) > 200:
			t.Fatalf("the parser waits for more than %d bytes", len(in))
		case err != nil, n == 0:
			return
		}

		id := strings.TrimSuffix(strings.TrimPrefix(string(a.AppendAnswer(nil, nil)), "+k "), "\r\n")
		isValid := a.ID >= 0 && strings.Trim(id, "-0123456789") == "" && message.CheckDevice(a.Device) == nil
		if !isValid || strings.TrimRight(string(in[:n]), "\r\n") != "ack "+id+" "+a.Device {
			t.Fatalf("ParseAckLine(%q) = %+v, %d", in, a, n)
		}
		for end := range n {
			if _, n, err := wire.ParseAckLine(in[:end]); n != 0 || err != nil {
				t.Fatalf("ParseAckLine(%q) = %d, %v; want it to wait for the rest", in[:end], n, err)
			}
		}
	})
}

func TestRefusedAckGetsACodeAndNoDetails(t *testing.T) {
	t.Parallel()
	a, err := wire.ParseAck([]byte("ack 4 d"))
	if err != nil {
		t.Fatal(err)
	}
	for cause, want := range map[error]string{
		message.ErrNotIssued:          "-k 4 bad_id\r\n",
		message.ErrAnonymous:          "-k 4 anonymous\r\n",
		message.ErrToken:              "-k 4 token\r\n",
		message.Exhausted("too many"): "-k 4 unavailable store unavailable: too many\r\n",
		errors.New("db.internal"):     "-k 4 unavailable\r\n",
	} {
		if got := a.AppendAnswer(nil, cause); string(got) != want {
			t.Errorf("AppendAnswer(%v) = %q, want %q", cause, got, want)
		}
	}
}
