package tlsconn

import (
	"strings"
	"testing"
)

// helloWith returns a record with a ClientHello that has the given extensions.
func helloWith(extensions string) []byte {
	sized := func(s string) string { return string([]byte{byte(len(s) >> 8), byte(len(s))}) + s }
	body := "\x03\x03" + strings.Repeat("r", 32) + "\x02id" + sized("\x13\x01") + "\x01\x00" + sized(extensions)
	return []byte("\x16\x03\x01" + sized("\x01\x00"+sized(body)))
}

func TestParseRecordLimit(t *testing.T) {
	t.Parallel()
	const fragment, size, other = "\x00\x01\x00\x01", "\x00\x1c\x00\x02", "\x00\x17\x00\x00"
	for extensions, want := range map[string]RecordLimit{
		other:                                 0,
		fragment + "\x01":                     512,
		other + fragment + "\x04":             4096,
		fragment + "\x00":                     0,
		fragment + "\xff":                     0,
		fragment:                              0,
		size + "\x40\x01":                     0, // This is the largest size of TLS 1.3.
		size + "\x04\x01":                     1024,
		size + "\x00\x00":                     minRecordLimit,
		fragment + "\x02" + size + "\x40\x01": 1024,
	} {
		if got := ParseRecordLimit(helloWith(extensions)); got != want {
			t.Errorf("the limit of the extensions %x is %d, want %d", extensions, got, want)
		}
	}
}

func FuzzParseRecordLimit(f *testing.F) {
	f.Add(helloWith("\x00\x01\x00\x01\x02\x00\x1c\x00\x02\x04\x01"))
	f.Fuzz(func(t *testing.T, b []byte) {
		limit := ParseRecordLimit(b)
		isInRange := limit >= minRecordLimit && limit < MaxPlaintext
		if limit != 0 && !isInRange {
			t.Errorf("the limit is %d", limit)
		}
	})
}

func TestOnlyLimitedClientsGetSmallRecords(t *testing.T) {
	t.Parallel()
	for limit, want := range map[RecordLimit]int{0: MaxPlaintext, 1024: 1024} {
		w, client := connect(t)
		w.server.limit = limit
		buf := make([]byte, MaxPlaintext)

		w.server.Encrypt(buf)
		Writer(w.server.TLS()).Write(buf)
		for range 2 * MaxPlaintext / want {
			if n, err := client.Read(buf); n != want {
				t.Fatalf("with the limit %d, a record has %d bytes (%v), want %d", limit, n, err, want)
			}
		}
	}
}
