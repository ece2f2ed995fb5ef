package client_test

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"testing"

	"gopush/client"
)

// This test is not parallel, because it changes a global variable.
func TestPublisherAcceptsAWrappedDefaultTransport(t *testing.T) {
	original := http.DefaultTransport
	defer func() { http.DefaultTransport = original }()
	http.DefaultTransport = struct{ http.RoundTripper }{original}
	if _, err := client.NewPublisher(client.PublisherConfig{Addr: "http://127.0.0.1:1"}); err != nil {
		t.Error(err)
	}
}

// This test is not parallel, because it changes a global variable.
func TestPublisherOffersNoHTTP2IfTheProgramHasDisabledIt(t *testing.T) {
	original := http.DefaultTransport
	defer func() { http.DefaultTransport = original }()
	http.DefaultTransport = &http.Transport{TLSNextProto: map[string]func(string, *tls.Conn) http.RoundTripper{}}
	server := httptest.NewUnstartedServer(http.HandlerFunc(acknowledge))
	defer server.Close()
	cfg := startWithProtocols(t, server, "h2", "http/1.1")
	cfg.RetryFor = -1

	for _, cfg := range []client.PublisherConfig{cfg, {Addr: newFakeServer(t, respondInOrder(respondStored)).URL}} {
		_, err := must(client.NewPublisher(cfg)).Push(t.Context(), "k", nil)
		wantError(t, "Push to "+cfg.Addr, err, nil)
	}
}
