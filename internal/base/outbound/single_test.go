package outbound_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"gopush/internal/base/outbound"
)

// serveLikeApple allows one stream at first, then four, and then one again. It ends the connection
// with GOAWAY after 50 answers. While four streams are allowed, it answers only when all are open.
func serveLikeApple(t *testing.T, conn io.ReadWriter) {
	_, _ = io.CopyN(io.Discard, conn, int64(len(http2.ClientPreface)))
	framer := http2.NewFramer(conn, conn) // An error in writing also makes the next read fail.
	var (
		limit, answered int
		open            int
		complete        []uint32
	)
	setLimit := func(streams int) {
		limit = streams
		_ = framer.WriteSettings(http2.Setting{ID: http2.SettingMaxConcurrentStreams, Val: uint32(streams)})
	}
	setLimit(1)
	_ = framer.WriteSettingsAck()
	for {
		frame, err := framer.ReadFrame()
		if err != nil {
			return
		}
		switch f := frame.(type) {
		case *http2.HeadersFrame:
			open++
			if open > limit {
				t.Errorf("%d streams are open after %d answers, but the limit is %d", open, answered, limit)
			}
		case *http2.DataFrame:
			if f.StreamEnded() {
				complete = append(complete, f.StreamID)
			}
		}
		if len(complete) < limit {
			continue
		}
		answered += len(complete)
		switch answered {
		case 1:
			setLimit(4)
		case 21:
			setLimit(1)
		case 51: // The client must repeat this request.
			_ = framer.WriteGoAway(complete[0]-2, http2.ErrCodeNo, []byte(`{"reason":"Shutdown"}`))
			_, _ = io.Copy(io.Discard, conn)
			return
		}
		for _, stream := range complete {
			const status200 = 0x88 // RFC 7541, appendix A
			_ = framer.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: []byte{status200}, EndHeaders: true, EndStream: true})
		}
		open, complete = 0, nil
	}
}

func TestSingleConnFollowsStreamLimitsAndGoAway(t *testing.T) {
	t.Parallel()
	var conns atomic.Int64
	server := httptest.NewUnstartedServer(nil)
	server.EnableHTTP2 = true
	server.Config.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){"h2": func(_ *http.Server, conn *tls.Conn, _ http.Handler) {
		conns.Add(1)
		serveLikeApple(t, conn)
	}}
	server.StartTLS()
	defer server.Close()
	defer server.CloseClientConnections()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	client := outbound.NewClient(outbound.Config{Roots: roots, SingleConn: true})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var requests sync.WaitGroup
	for range 100 {
		requests.Go(func() {
			r, _ := http.NewRequestWithContext(ctx, http.MethodPost, server.URL, strings.NewReader("{}"))
			if response, err := client.Do(r); err != nil {
				t.Error(err)
			} else {
				response.Body.Close()
			}
		})
	}
	requests.Wait()
	if conns.Load() != 2 {
		t.Errorf("the client has opened %d connections, want 2", conns.Load())
	}
}
