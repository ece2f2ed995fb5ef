package client_test

import (
	"cmp"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/client"
	"gopush/internal/message"
)

func TestPositionNeverKeepsAPageFromRendering(t *testing.T) {
	t.Parallel()
	respond := func(status int, body string) roundTripper {
		return func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
		}
	}
	hang := func(r *http.Request) (*http.Response, error) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	tests := map[string]struct {
		server roundTripper
		want   string // "" stands for the time of a minute ago
		delay  time.Duration
	}{
		"healthy":     {server: respond(200, `{"last":"5-0","position":"7-4"}`), want: "7-4"},
		"old":         {server: respond(200, `{"last":"5-0"}`)},
		"malformed":   {server: respond(200, `{"position":"7-4","last":5}`)},
		"unavailable": {server: respond(503, `{"error":{"code":"unavailable"}}`)},
		"refusing":    {server: respond(403, `{"error":{"code":"api_key_rights"}}`)},
		"hanging":     {server: hang, delay: time.Second},
	}
	for name, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			p, start := must(client.NewPublisher(client.PublisherConfig{HTTPClient: &http.Client{Transport: tt.server}})), time.Now()
			want := cmp.Or(tt.want, message.FormatID(message.IDAt(start.Add(-time.Minute))))
			equal(t, "the position from the server that is "+name, p.Position(t.Context(), "k"), want)
			equal(t, "the delay of the server that is "+name, time.Since(start), tt.delay)
		})
	}
}
