package client_test

import (
	"net/http"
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
