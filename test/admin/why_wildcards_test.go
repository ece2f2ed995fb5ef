package admin

import (
	"net/url"
	"strconv"
	"testing"

	"gopush/internal/testkit"
)

func TestWhyExplainsWildcardSubscriptions(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	for _, tt := range []struct{ pattern, key string }{
		{"news:*", "news:sport"},
		{"shop:*", "shop:17:orders"},
		{"room:*:chat", "room:17:chat"},
		{"user-*", "user-42"},
		{"prices.>", "prices.eu.gold"},
		{"home/#", "home/kitchen/light"},
		{"cars/+/speed", "cars/7/speed"},
		{"*", "weather"}, // This comes last, because it is a pattern for every key.
	} {
		testkit.OpenStream(t, n.Public[0], "/v1/sub/"+url.PathEscape(tt.pattern))
		id := n.PushID(url.PathEscape(tt.key), "1", "")
		n.ExpectWhy(tt.key, id, "waiting", strconv.Quote(tt.pattern)+", but clients have no wildcards")
	}

	// A star is an ordinary character.
	literal := testkit.OpenStream(t, n.Public[0], "/v1/sub/stars:*")
	n.Push("stars:*", "1", "")
	literal.Expect("stars:*", "1")
}
