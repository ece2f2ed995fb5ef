package provider

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/message"
)

func TestUrgentRequestsDoNotWaitForExposBusyConnections(t *testing.T) {
	t.Parallel()
	const connections = 6
	arrived := make(chan struct{}, 3*connections)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		arrived <- struct{}{}
		<-r.Context().Done()
	}))
	defer server.Close()
	app, err := NewApp(Config{Service: "expo", URL: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	var sending sync.WaitGroup
	defer sending.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, priority := range []message.Priority{message.Low, message.Normal, message.High} {
		for range connections {
			n := &Notification{Token: "ExponentPushToken[a]", Priority: priority}
			r, err := app.NewRequest(ctx, n)
			if err != nil {
				t.Fatal(err)
			}
			sending.Go(func() { app.Send(ctx, n, r) })
			select {
			case <-arrived:
			case <-ctx.Done():
				t.Fatalf("a request with the priority %d waits for less urgent ones", priority)
			}
		}
	}
}

func TestExpoErrorOutweighsItsReceipts(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		io.WriteString(w, `{"data":{"a":{"status":"ok"}},"errors":[{"code":"UNAUTHORIZED"}]}`)
	}))
	defer server.Close()
	app, err := NewApp(Config{Service: "expo", URL: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if answers, err := app.Receipts(ctx, []string{"a"}); len(answers) > 0 || err == nil || !strings.Contains(err.Error(), "UNAUTHORIZED") {
		t.Errorf("Receipts() = %v, %v; want only the error", answers, err)
	}
}

func TestExpoResponseWithoutAValidResultIsAFailure(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		status       int
		body, remedy string
	}{
		{http.StatusOK, `{}`, ""},
		{http.StatusUnauthorized, `{"data":[{"status":"ok"}]}`, "access token"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(test.status)
			io.WriteString(w, test.body)
		}))
		t.Cleanup(server.Close)
		app, err := NewApp(Config{Service: "expo", URL: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		t.Cleanup(cancel)
		n := &Notification{Token: "ExponentPushToken[a]"}
		r, err := app.NewRequest(ctx, n)
		if err != nil {
			t.Fatal(err)
		}

		if a := app.Send(ctx, n, r); a.Outcome != Failed || !strings.Contains(a.Remedy, test.remedy) {
			t.Errorf("%+v: the answer is %+v, want a failure with that remedy", test, a)
		}
		if answers, err := app.Receipts(ctx, []string{"a"}); err == nil {
			t.Errorf("%+v: Receipts() = %v, want an error", test, answers)
		}
	}
}
