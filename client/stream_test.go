package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"gopush/client"
	"gopush/gopushtest"
)

// wantStream reads the stream "s" to its end.
func wantStream(t *testing.T, p *client.Publisher, want string, wantEnd error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var got []byte
	var end error
	for data, err := range p.ReadStream(ctx, "s") {
		got, end = append(got, data...), err
	}
	equal(t, "data of the stream", string(got), want)
	wantError(t, "end of the stream", end, wantEnd)
}

// losingEveryOther returns a Publisher that loses the response to every other POST, beginning with
// the first. It counts these requests, and checks that they split no character.
func losingEveryOther(t *testing.T, n *gopushtest.Node) (*client.Publisher, *atomic.Int32) {
	posts := new(atomic.Int32)
	return observe(t, n, func(r *http.Request, _ *http.Response) error {
		equal(t, "the body is UTF-8", utf8.Valid(must(io.ReadAll(must(r.GetBody())))), true)
		if r.Method == http.MethodPost && posts.Add(1)%2 == 1 {
			return io.ErrUnexpectedEOF
		}
		return nil
	}), posts
}

func TestWriterJoinsWritesAndStoresEachByteOnce(t *testing.T) {
	t.Parallel()
	p, posts := losingEveryOther(t, start(t))
	w := must(p.CreateStream(t.Context(), "s", client.StreamConfig{AppendInterval: time.Hour}))
	text := strings.Repeat("ä€😀😀", 8000)
	for piece := range slices.Chunk([]byte(text), 7) {
		must(w.Write(piece))
	}
	must(io.WriteString(w, text))
	wantError(t, "Close", w.Close(), nil)
	wantError(t, "Stop after Close", w.Stop(), nil)
	_, err := io.WriteString(w, "late")
	wantError(t, "Write after Close", err, client.ErrStreamClosed)
	wantStream(t, p, text+text, nil)
	if posts.Load() > 30 {
		t.Errorf("the writer has sent %d requests, want at most 30", posts.Load())
	}
}

// A restore interrupts the writer's requests, so the writer learns of the loss in a retry.
func TestWriterReportsLostAppendsAfterRetry(t *testing.T) {
	t.Parallel()
	// Only the first POST has an unknown outcome. The second one gets the answer of a restored
	// node.
	var posts atomic.Int32
	p := observe(t, start(t), func(r *http.Request, resp *http.Response) error {
		if r.Method != http.MethodPost {
			return nil
		}
		switch posts.Add(1) {
		case 1:
			return io.ErrUnexpectedEOF
		case 2:
			resp.StatusCode = http.StatusConflict
			resp.Body = io.NopCloser(strings.NewReader(`{"error":{"code":"producer_gap","message":"an append is missing"}}`))
		}
		return nil
	})
	w := must(p.CreateStream(t.Context(), "s", client.StreamConfig{}))
	must(io.WriteString(w, "a"))
	err := w.Close()
	if refusal, ok := errors.AsType[*client.Error](err); !ok || refusal.Code != "producer_gap" {
		t.Errorf("Close() = %v, want the code producer_gap", err)
	}
}

func TestWriterKeepsJSONValuesWhole(t *testing.T) {
	t.Parallel()
	p, _ := losingEveryOther(t, start(t))
	w := must(p.CreateStream(t.Context(), "s", client.StreamConfig{ContentType: "Application/JSON; charset=utf-8"}))
	values := append(slices.Repeat([]any{[]int{1, 2}, "a\nb", nil, []int{}}, 2000), strings.Repeat("x", 50_000), 7)
	for _, value := range values {
		must(w.Write(must(json.MarshalIndent(value, "", " "))))
	}
	for _, invalid := range []string{`{"a":`, "1,2", ""} {
		_, err := io.WriteString(w, invalid)
		equal(t, invalid+" is refused", err != nil, true)
	}
	wantError(t, "Close", w.Close(), nil)
	wantStream(t, p, string(must(json.Marshal(values))), nil)
}

func TestWriterServesSeveralGoroutines(t *testing.T) {
	t.Parallel()
	p := start(t).Backend
	w := must(p.CreateStream(t.Context(), "s", client.StreamConfig{AppendInterval: -1}))
	line := strings.Repeat("x", 999) + "\n"
	var writers sync.WaitGroup
	for range 8 {
		writers.Go(func() {
			for range 50 {
				must(io.WriteString(w, line))
			}
		})
	}
	writers.Wait()
	must(w.Write([]byte{0xe2})) // The end of the stream also sends an incomplete character.
	wantError(t, "Stop", w.Stop(), nil)
	wantStream(t, p, strings.Repeat(line, 400)+"\xe2", client.ErrStreamStopped)
}

func TestWriterReportsTheEndOfItsStream(t *testing.T) {
	t.Parallel()
	n := start(t, `max_message_bytes = 100`, `namespace = [{prefix = "s", stream_stop = true}]`)
	p, _ := losingEveryOther(t, n)
	// begin returns a writer whose first data has reached a reader without a call of Flush.
	begin := func(ctx context.Context) *client.StreamWriter {
		wantError(t, "DeleteStream", p.DeleteStream(ctx, "s"), nil)
		w := must(p.CreateStream(ctx, "s", client.StreamConfig{}))
		must(io.WriteString(w, "a"))
		for data, err := range p.ReadStream(ctx, "s") {
			equal(t, "first data", string(must(data, err)), "a")
			break
		}
		wantError(t, "Flush", w.Flush(), nil)
		return w
	}
	for _, more := range []string{"", "b"} {
		w := begin(t.Context())
		stop := must(http.NewRequest(http.MethodPost, n.PublicURL+"/v1/stream/s", nil))
		stop.Header.Set("Stream-Stop", "true")
		must(http.DefaultClient.Do(stop)).Body.Close()
		io.WriteString(w, more)
		wantError(t, "Close after a reader's stop", w.Close(), client.ErrStreamStopped)
	}

	w := begin(t.Context())
	must(w.Write(make([]byte, 101)))
	wantError(t, "Close after a refused append", w.Close(), client.ErrTooLarge)
	wantStream(t, p, "a", client.ErrStreamStopped)

	ctx, cancel := context.WithCancelCause(t.Context())
	w = begin(ctx)
	cancel(client.ErrStreamClosed) // The context of another writer ends with such a cause.
	wantStream(t, p, "a", client.ErrStreamStopped)
	wantError(t, "Close after the context has ended", w.Close(), client.ErrStreamClosed)

	w = begin(t.Context())
	wantError(t, "DeleteStream", p.DeleteStream(t.Context(), "s"), nil)
	await(t, "the writer to notice the deletion", w.Context().Done())
	wantError(t, "Close after a deletion", w.Close(), client.ErrStreamNotFound)
}

// A silent writer asks each second whether its stream has ended.
func TestSilentWriterWatchesItsStream(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]struct {
		questions int32
		cause     error
	}{
		http.StatusOK:           {3, nil},
		http.StatusBadGateway:   {3, nil},
		http.StatusGone:         {1, client.ErrStreamNotFound},
		http.StatusUnauthorized: {1, nil},
		http.StatusForbidden:    {1, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			var questions, stops atomic.Int32
			p := newSimulatedPublisher(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Stream-Stop") != "" {
					stops.Add(1)
				}
				if r.Method == http.MethodHead {
					questions.Add(1)
					w.WriteHeader(status)
				}
			})
			w := must(p.CreateStream(t.Context(), "s", client.StreamConfig{}))
			defer w.Stop()

			time.Sleep(3500 * time.Millisecond)

			equal(t, "questions with the response "+http.StatusText(status), questions.Load(), want.questions)
			equal(t, "stops after "+http.StatusText(status), stops.Load(), 0)
			wantError(t, "the writer after "+http.StatusText(status), context.Cause(w.Context()), want.cause)
		})
	}
}

// The responses to its appends tell a busy writer whether its stream has ended. In a binary stream,
// no byte waits for the rest of a character.
func TestBusyWriterSendsOnlyAppends(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		methods := make(chan string, 100)
		p := newSimulatedPublisher(func(_ http.ResponseWriter, r *http.Request) { methods <- r.Method })
		w := must(p.CreateStream(t.Context(), "s", client.StreamConfig{ContentType: "application/octet-stream"}))
		defer w.Stop()
		<-methods

		for range 4 {
			must(w.Write([]byte{0xe2}))
			wantError(t, "Flush", w.Flush(), nil)
			time.Sleep(700 * time.Millisecond)
			equal(t, "the number of requests", len(methods), 1)
			equal(t, "the method", <-methods, http.MethodPost)
		}
	})
}

// The server has closed the stream, but its response to the writer takes seconds.
func TestSlowCloseRefusesWritesAndSucceeds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newSimulatedPublisher(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Stream-Closed", "true")
			if r.Method == http.MethodPost {
				time.Sleep(5 * time.Second)
			}
		})
		w := must(p.CreateStream(t.Context(), "s", client.StreamConfig{}))
		closed := make(chan error)
		go func() { closed <- w.Close() }()

		time.Sleep(4 * time.Second)

		wantError(t, "the context during Close", w.Context().Err(), nil)
		_, err := io.WriteString(w, "late")
		wantError(t, "Write during Close", err, client.ErrStreamClosed)
		wantError(t, "Close", <-closed, nil)
	})
}

// After a failed append, later data would leave a hole in the stream.
func TestWriterSendsNothingAfterFailedAppend(t *testing.T) {
	t.Parallel()
	var appends atomic.Int32
	p := must(client.NewPublisher(client.PublisherConfig{RetryFor: -1, HTTPClient: &http.Client{
		Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
			if r.Header.Get("Producer-Seq") == "" {
				return httptest.NewRecorder().Result(), nil
			}
			appends.Add(1)
			return nil, io.ErrUnexpectedEOF
		}),
	}}))
	w := must(p.CreateStream(t.Context(), "s", client.StreamConfig{}))
	w.Write(make([]byte, 100<<10))
	_, err := io.WriteString(w, "late")
	wantError(t, "a later Write", err, io.ErrUnexpectedEOF)
	wantError(t, "Close", w.Close(), io.ErrUnexpectedEOF)
	equal(t, "appends", appends.Load(), 1)
}

func TestReadStreamYieldsNoEmptyPieces(t *testing.T) {
	t.Parallel()
	p := newSimulatedPublisher(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Stream-Next-Offset", "0")
		w.Header().Set("Stream-Closed", "true")
	})
	equal(t, "the pieces of an empty stream", all(p.ReadStream(t.Context(), "s")), nil)
}

func TestReadStreamEndsWithItsFirstError(t *testing.T) {
	t.Parallel()
	for want, respond := range map[string]func(http.ResponseWriter){
		"api_key_rights": respondError(http.StatusForbidden, "api_key_rights"),
		"protocol":       respondStored, // The response has no offset.
	} {
		p := newSimulatedPublisher(func(w http.ResponseWriter, _ *http.Request) { respond(w) })
		elements := 0
		for data, err := range p.ReadStream(t.Context(), "s") {
			elements++
			if elements > 1 || err == nil || !strings.Contains(err.Error(), want) {
				t.Fatalf("element %d is %q, %v; want only an error with %q", elements, data, err, want)
			}
		}
		equal(t, "the number of elements", elements, 1)
	}
}

func TestDeleteStreamReportsRefusal(t *testing.T) {
	t.Parallel()
	p := newSimulatedPublisher(func(w http.ResponseWriter, _ *http.Request) { respondError(http.StatusForbidden, "api_key_rights")(w) })
	wantError(t, "DeleteStream", p.DeleteStream(t.Context(), "s"), client.ErrAPIKey)
}

func TestAppendToStreamIsNotRepeatedAfterAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	server := newFakeServer(t, respondInOrder(respondError(http.StatusServiceUnavailable, "unavailable"), dropConnection, respondStored))
	p, _ := newRetryingPublisher(t, client.PublisherConfig{Addr: server.URL})
	equal(t, "the append has failed", p.AppendToStream(t.Context(), "s", 1) != nil, true)
	equal(t, "requests", len(server.requests()), 2)
}
