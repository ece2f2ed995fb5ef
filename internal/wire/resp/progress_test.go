package resp_test

import (
	"bytes"
	"strings"
	"testing"

	"gopush/internal/wire/resp"
)

// The test overwrites the arguments that were already complete, so it fails if Progress reads them
// again.
func TestProgressChecksEachArgumentOnce(t *testing.T) {
	t.Parallel()
	const count, argument = "*100\r\n", "$2\r\nab\r\n"
	in := []byte(count + strings.Repeat(argument, 100))
	lim := resp.Limits{MaxArgs: 100, MaxArgBytes: 100, MaxBytes: 1000}
	var p resp.Progress
	for n := len(count); n < len(in); n++ {
		if !p.Incomplete(in[:n], lim) {
			t.Fatalf("Incomplete of %d of %d bytes = false", n, len(in))
		}
		whole := n - (n-len(count))%len(argument)
		copy(in[1:], bytes.Repeat([]byte("?"), whole-1))
	}
	if p.Incomplete(in, lim) {
		t.Error("Incomplete of the whole request = true")
	}
}

func TestProgressWaitsOnlyAfterAValidCount(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]bool{"": false, "*": false, "*x\r": false, "*2\r\n$0\r\n\r\n": true} {
		if got := new(resp.Progress).Incomplete([]byte(in), limits()); got != want {
			t.Errorf("Incomplete(%q) = %t, want %t", in, got, want)
		}
	}
}

func FuzzProgressAgreesWithParseRequest(f *testing.F) {
	for _, seed := range []string{
		"*3\r\n$3\r\nsub\r\n$1\r\nk\r\n$2\r\n30\r\n", "*2\r\n$0\r\n\r\n$101\r\n", "*1\rx$1\ryqzz", "*0\r\n", "*-1\r\n", "*2\r\n$1\r\na\r\n+1\r\n", "*7\r\n", "a b\n",
		"a1\r\n", "*2\r\n$99\r\n" + strings.Repeat("x", 99) + "\r\n$84\r\n", "*1\r\n$" + strings.Repeat("1", 200),
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		var p resp.Progress
		for cut := range len(in) + 1 {
			incomplete := p.Incomplete(in[:cut], limits())
			_, n, err := resp.ParseRequest(nil, in[:cut], limits(), true)
			if n == 0 && err == nil {
				continue
			}
			if incomplete {
				t.Fatalf("Incomplete(%q) = true, but ParseRequest returns %d, %v", in[:cut], n, err)
			}
			return
		}
	})
}
