//go:build unix

package redis_test

import (
	"strconv"
	"testing"
)

func TestListingOfKeysIsCompleteAcrossARestart(t *testing.T) {
	t.Parallel()
	srv, cfg := startDurableRedis(t)
	s := mustOpen(t, cfg)
	const count = 100
	for i := range count {
		appendNext(t, s, strconv.Itoa(i))
	}
	listed, cursor := map[string]bool{}, ""
	readPage := func() {
		keys, next, err := s.Keys(t.Context(), "", cursor, 10)
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range keys {
			listed[key] = true
		}
		cursor = next
	}
	for len(listed) < count/2 {
		readPage()
	}
	srv.Kill()
	srv.MustRestart()
	firstInfo(t, s, "0")
	eventually(t, "Redis can be scanned", func() bool {
		_, err := s.CountKeys(t.Context())
		return err == nil
	})
	for cursor != "" {
		readPage()
	}
	if len(listed) != count {
		t.Errorf("%d keys were listed, want %d", len(listed), count)
	}
}
