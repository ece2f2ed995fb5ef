package proof

import (
	"strings"
	"testing"
)

func TestSubscriberBehindIsReportedWithMissingMessage(t *testing.T) {
	t.Parallel()
	r := newRun(Config{Load: Load{}.withDefaults()})
	sub := r.addSubscriber(subscriberProtocols()[0], r.ledger.keys[0])
	p := sub.key.addPush(1, 0)
	p.protocol, p.stored, p.acked, p.id = pushProtocols()[0], true, true, 44
	for want, history := range map[string][]storedMessage{
		"the stored ID 44: push 0 (HTTP v1": {{p.id, p.number}},
		"ID 44, acknowledged at":            nil,
	} {
		if behind, missing := r.findSubscriberBehind([][]storedMessage{history}); behind != sub || !strings.HasPrefix(missing, want) {
			t.Errorf("%v lacks %q, want %q", behind, missing, want)
		}
	}
}
