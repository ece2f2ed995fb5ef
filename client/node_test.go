package client_test

import (
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"gopush/client"
	"gopush/gopushtest"
)

// start starts a node that also serves backends below /backend.
func start(t *testing.T, settings ...string) *gopushtest.Node {
	t.Helper()
	return gopushtest.Start(t, append(settings, `store = "memory"`, "public_api = true")...)
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// newSimulatedPublisher returns a Publisher without retries, whose requests go to serve without a
// network. So it also works in simulated time.
func newSimulatedPublisher(serve http.HandlerFunc) *client.Publisher {
	transport := roundTripper(func(r *http.Request) (*http.Response, error) {
		w := httptest.NewRecorder()
		serve(w, r)
		return w.Result(), nil
	})
	return must(client.NewPublisher(client.PublisherConfig{HTTPClient: &http.Client{Transport: transport}, RetryFor: -1, Share: new(true)}))
}

// observe returns a Publisher for the public API of n. It calls see after each request, and loses
// the response if see returns an error.
func observe(t *testing.T, n *gopushtest.Node, see func(*http.Request, *http.Response) error) *client.Publisher {
	transport := new(http.Transport)
	t.Cleanup(transport.CloseIdleConnections)
	return must(client.NewPublisher(client.PublisherConfig{
		Addr: n.PublicURL + "/backend", APIKey: n.APIKey, JWTSecret: n.JWTSecret, Backoff: noPause,
		HTTPClient: &http.Client{Transport: roundTripper(func(r *http.Request) (*http.Response, error) {
			sent := r.Clone(r.Context())
			if r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/backend/v1/stream/") {
				// The public API cannot read streams.
				sent.URL = must(url.Parse(n.AdminURL + strings.TrimPrefix(r.URL.RequestURI(), "/backend")))
			}
			resp, err := transport.RoundTrip(sent)
			if err != nil {
				return nil, err
			}
			if err := see(r, resp); err != nil {
				resp.Body.Close()
				return nil, err
			}
			return resp, nil
		})},
	}))
}

// all returns the elements of a list that must not fail.
func all[T any](list iter.Seq2[T, error]) (items []T) {
	for item, err := range list {
		items = append(items, must(item, err))
	}
	return items
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %.300s, want %.300s", what, fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want))
	}
}

func wantError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got the error %v, want %v", what, got, want)
	}
}

// await returns the next value of a channel.
func await[T any](t *testing.T, what string, c <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-c:
	case <-time.After(time.Minute):
		t.Fatalf("waited in vain for %s", what)
	}
	return value
}
