package sse

import (
	"strings"
	"testing"

	"gopush/internal/message"
)

func TestOnlyMessagesOfBackendsHaveASpread(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		meta *message.Meta
		want bool
	}{
		{"a backend", nil, true},
		{"a backend that sets tags", &message.Meta{Tags: map[string]string{"color": "red"}}, true},
		{"a client", &message.Meta{Sender: &message.Sender{User: "ann"}}, false},
	} {
		f := liveFormat{crowd: newCrowd(1)}
		joinPages(f.crowd, 100, "a")
		event := string(f.Append(nil, "a", &message.Message{ID: 1, Payload: []byte("{}"), Meta: tt.meta}))
		if got := strings.Contains(event, `"spread":`); got != tt.want {
			t.Errorf("the event %q of %s has a spread: %t, want %t", event, tt.name, got, tt.want)
		}
	}
}

func FuzzParseLive(f *testing.F) {
	f.Add(`{"subscriptions":[{"token":"t","keys":["a","b"],"after":["1-2"]},{"keys":["c"]}],"poll":true}`)
	f.Add(`{"subscriptions":[{"after":["1"]},null,{"keys":["a"]}]}`)
	f.Fuzz(func(t *testing.T, body string) {
		joins, _, err := parseLive([]byte(body), 255, 1)
		if err == nil && (len(joins) == 0 || len(joins) > maxLiveKeys) {
			t.Fatalf("%q has %d subscriptions", body, len(joins))
		}
		for i, j := range joins {
			if int(j.Ref) != i || j.Key == "" || j.After < 0 {
				t.Errorf("subscription %d of %q is %+v", i, body, j.JoinRequest)
			}
		}
	})
}
