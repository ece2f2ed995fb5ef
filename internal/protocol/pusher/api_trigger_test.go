package pusher

import (
	"cmp"
	"testing"

	"gopush/internal/web"
)

// BenchmarkTrigger checks the signature of the documented request, and turns it into a push.
func BenchmarkTrigger(b *testing.B) {
	body, settings := []byte(documentedBody), &web.Settings{MaxKeyBytes: 255, MaxMessageBytes: 1 << 10}
	b.ReportAllocs()
	for b.Loop() {
		q, err := parseQuery(documentedQuery)
		action, triggerErr := new(API).trigger(&apiCall{app: documentedApp, query: q, body: body, settings: settings})
		err = cmp.Or(err, checkDocumentedRequest(q), q.checkBody(body), triggerErr)
		if err != nil || len(action.Pushes) != 1 {
			b.Fatalf("got %d pushes and %v", len(action.Pushes), err)
		}
	}
}
