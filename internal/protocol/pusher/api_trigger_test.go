package pusher

import (
	"cmp"
	"errors"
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

func TestInvalidTriggersAreRefusedWithTheirCause(t *testing.T) {
	t.Parallel()
	one, batch := new(API).trigger, new(API).triggerBatch
	for _, tt := range []struct {
		serve      func(*apiCall) (web.Action, error)
		body, want string
	}{
		{one, `{"name":"e","data":"1"}`, "give channel"},
		{one, `{"name":"e","data":{}}`, "data must not be a JSON object"},
		{one, `{"name":"e","data":"1","channel":"a","info":"users"}`, `info has the attribute "users"`},
		{one, `{"name":"e","channel":"a","info":"user_count"}`, "data is missing"},
		{one, `[]`, "the body must be a JSON object"},
		{batch, `{}`, "give batch"},
		{batch, `{"batch":[{}` + strings.Repeat(",{}", web.MaxBatchItems) + `]}`, "give batch"},
		{batch, `{"batch":[{"name":"e"}]}`, "batch[0]: data is missing"},
	} {
		_, err := tt.serve(&apiCall{body: []byte(tt.body)})
		if e, ok := errors.AsType[*web.Error](err); !ok || !strings.HasPrefix(e.Message, tt.want) {
			t.Errorf("%.50s gives %#v, want a refusal with %q", tt.body, err, tt.want)
		}
	}
}
