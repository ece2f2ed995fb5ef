package measure

import "testing"

// Events and JSON lines are parsed correctly even if they arrive one byte at a time.
func TestStreamsAreReadInPieces(t *testing.T) {
	t.Parallel()
	const begin = "HTTP/1.1 200 OK\r\nX: y\r\n\r\n"
	for name, text := range map[string]string{
		"events": begin + "retry: 700\nid: 1797964219429-7236\n\n:\n\nid: 1797964219430-0\ndata: {\"id\":\"1797964219430-0\",\"key\":\"k\",\"msg\":\"x\"}\n\n",
		"lines":  begin + "\n{\"id\":\"1797964219430-0\",\"key\":\"k\",\"msg\":\"x\"}\n",
	} {
		d, confirmations, got := &httpStreamSubscriber{}, 0, 0
		var buf []byte
		for i := range len(text) {
			buf = append(buf, text[i])
			for len(buf) > 0 {
				it, n, err := d.next(buf)
				if err != nil {
					t.Fatalf("%s: %v", name, err)
				}
				if n == 0 {
					break
				}
				if it.kind == itemSubscribed {
					confirmations++
				}
				if it.kind == itemMessage && string(it.payload) == `"x"` && it.id == 17979642194300000 {
					got++
				}
				buf = buf[n:]
			}
		}
		if confirmations != 1 || got != 1 || len(buf) != 0 {
			t.Errorf("%s: subscribed %d times, got %d messages, %d bytes are left; want 1, 1 and 0", name, confirmations, got, len(buf))
		}
	}
	if _, _, err := (&httpStreamSubscriber{}).next([]byte("HTTP/1.1 403 Forbidden\r\n\r\n")); err == nil {
		t.Error("a refusal returned no error")
	}
}
