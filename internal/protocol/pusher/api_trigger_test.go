package pusher

import (
	"cmp"
	"strings"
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

func TestBatchIsCountedBeforeItIsDecoded(t *testing.T) {
	body := `{"batch":[` + strings.Repeat("{},", 3*web.MaxBatchItems)
	if _, err := new(API).triggerBatch(&apiCall{body: []byte(body)}); err == nil || !strings.Contains(err.Error(), "too long") {
		t.Errorf("got %v, want an error about the length instead of the syntax", err)
	}
}
