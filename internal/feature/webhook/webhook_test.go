package webhook

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/message"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// rig runs a Sender on a simulated clock. It replaces the sender's transport, which is why these
// tests are inside the package.
type rig struct {
	t        *testing.T
	store    *memory.Store
	sender   *Sender
	adding   sync.Mutex // guards last in addWith, which the sender's goroutine may call too
	last     int64
	requests chan *http.Request
	answers  chan *http.Response
}

func withRig(t *testing.T, test func(r *rig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, store: memory.New(memory.Config{}), requests: make(chan *http.Request), answers: make(chan *http.Response)}
		r.sender = New(Config{
			Endpoint: func() Endpoint { return Endpoint{URL: "http://backend.invalid/?secret", Timeout: 15 * time.Second} },
			Store:    r.store, StoreTimeout: time.Second, Nodes: peers.Single{Name: "n1"}, Stats: new(Stats), Log: slog.New(slog.DiscardHandler),
		})
		r.sender.client.Transport = r
		var wg sync.WaitGroup
		wg.Go(func() { r.sender.Run(t.Context()) })
		t.Cleanup(func() {
			wg.Wait()
			r.store.Close()
		})
		synctest.Wait()
		test(r)
	})
}

func (r *rig) RoundTrip(request *http.Request) (*http.Response, error) {
	for requests := r.requests; ; requests = nil {
		select {
		case requests <- request:
		case answer := <-r.answers:
			return answer, nil
		case <-request.Context().Done():
			return nil, request.Context().Err()
		}
	}
}

// add stores an event of each type. For "", it stores a message that is not an event.
func (r *rig) add(types ...string) {
	for _, kind := range types {
		m := message.Message{Key: events.Key, ID: message.NextID(time.Now(), r.last), Prev: r.last, Expires: time.Now().Add(7 * 24 * time.Hour)}
		m.Payload = fmt.Appendf(nil, `{"id":"%d","type":%q}`, m.ID, kind)
		if err := r.store.Append(r.t.Context(), []store.Entry{{Message: m}})[0]; err != nil {
			r.t.Fatal(err)
		}
		r.last = m.ID
	}
}

// expect checks the types in the next request, and answers it unless status is 0. It returns the
// ID of the request and how long it has waited for it.
func (r *rig) expect(want string, status int, header http.Header) (id string, waited time.Duration) {
	r.t.Helper()
	began := time.Now()
	request := <-r.requests
	var body struct{ Events []struct{ Type string } }
	if err := json.NewDecoder(request.Body).Decode(&body); err != nil {
		r.t.Fatal(err)
	}
	if got := strings.NewReplacer("{", "", "}", "").Replace(fmt.Sprint(body.Events)); got != "["+want+"]" || request.Method != http.MethodPost {
		r.t.Fatalf("%s with the events %s, want POST with [%s]", request.Method, got, want)
	}
	if status != 0 {
		r.answers <- &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(""))}
	}
	synctest.Wait()
	return request.Header.Get("Webhook-Id"), time.Since(began)
}

func TestRetriesKeepTheBatchAndWaitAsTold(t *testing.T) {
	withRig(t, func(r *rig) {
		r.add("a", "", "b")
		first, _ := r.expect("a b", 500, nil)
		r.add("c")
		for _, step := range []struct {
			least, most time.Duration // the wait before this attempt
			status      int
			header      http.Header
		}{
			{minBackoff / 2, minBackoff, 302, http.Header{"Location": {"/other"}}},
			{minBackoff, 2 * minBackoff, 429, http.Header{"Retry-After": {"120"}}},
			{2 * time.Minute, 2 * time.Minute, 503, http.Header{"Retry-After": {"99999999999999999999"}}},
			{time.Hour, time.Hour, 410, nil},
			{time.Hour, time.Hour, 0, nil},
			{15 * time.Second, 15*time.Second + maxBackoff, 200, nil},
		} {
			if err := r.sender.cfg.Stats.Err(); err == nil || strings.Contains(err.Error(), "secret") {
				r.t.Errorf("the failure is %v, want one without the URL", err)
			}
			if id, waited := r.expect("a b", step.status, step.header); id != first || waited < step.least || waited > step.most {
				r.t.Errorf("request %s came after %v, want %s after %v to %v", id, waited, first, step.least, step.most)
			}
		}
		r.expect("c", 202, nil)
		if p, err := r.sender.Progress(r.t.Context()); err != nil || p.Position != r.last || p.Attempt.Status != 202 || r.sender.cfg.Stats.Err() != nil {
			r.t.Errorf("the progress is %+v, %v; want the position %d, and success", p, err, r.last)
		}
	})
}

func TestRemovedEventsAreReportedAsLost(t *testing.T) {
	withRig(t, func(r *rig) {
		r.add("a", "removed")
		removed := r.last
		r.add("b")
		if _, err := r.store.Delete(r.t.Context(), events.Key, removed); err != nil {
			r.t.Fatal(err)
		}
		r.expect("a events.lost b", 200, nil)
		r.add("removed")
		if _, err := r.store.Delete(r.t.Context(), events.Key); err != nil {
			r.t.Fatal(err)
		}
		r.expect("events.lost", 200, nil)
		r.add("c")
		r.expect("c", 200, nil)
	})
}

func TestBatchIsHalvedIfTooLarge(t *testing.T) {
	withRig(t, func(r *rig) {
		r.add("a", "b", "c", "d")
		r.expect("a b c d", 413, nil)
		r.expect("a b", 200, nil)
		r.expect("c d", 200, nil)
	})
}
