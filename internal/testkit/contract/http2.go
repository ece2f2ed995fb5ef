package contract

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"regexp"

	"gopush/internal/testkit"
)

// http2Paths returns the path on which a subscriber is a stream of an HTTP/2 connection.
func http2Paths() []*Path {
	return []*Path{{
		Name: "http2", Start: AfterPosition, Accepts: tokensAndCookies, usesHTTP2: true, gap: regexp.MustCompile(`"gap":true`),
		ask: func(c *Client) bool {
			return c.getOverHTTP2(fmt.Sprintf("/v1/sub/%s?after=%d", c.escapedKey(), c.After.ID)).isSuccess()
		},
	}}
}

// AddrOf returns the address at which the path's clients connect to n. The node must have been
// started with testkit.HTTP2Flags.
func (p *Path) AddrOf(n *testkit.Node) string {
	if p.usesHTTP2 {
		return n.Public[1]
	}
	return n.Public[0]
}

// getOverHTTP2 is like Client.request for a GET request over HTTP/2.
func (c *Client) getOverHTTP2(target string) *link {
	request, _ := http.NewRequest("GET", "https://"+c.Addr+target, nil) // The target is escaped.
	if c.token() != "" {
		request.Header.Set("Authorization", "Bearer "+c.token())
	}
	if c.Cookie != "" {
		request.Header.Set("Cookie", c.Cookie)
	}
	return c.connect("", func(l *link, _ *bufio.Reader) {
		transport := testkit.HTTP2Transport()
		transport.DialContext = func(context.Context, string, string) (net.Conn, error) { return linkConn{l.conn, l}, nil }
		if response, err := transport.RoundTrip(request); err == nil {
			l.readResponse(response, (*link).record)
		}
	})
}

// linkConn is the connection of a link, whose reads block while the client is stalled.
type linkConn struct {
	net.Conn
	link *link
}

func (c linkConn) Read(p []byte) (int, error) { return c.link.Read(p) }
