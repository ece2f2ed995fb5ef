package server

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// probeTimeout is how long a server may take to answer one readiness check.
const probeTimeout = 5 * time.Second

// Dialer opens connections. *net.Dialer implements it.
type Dialer interface {
	DialContext(ctx context.Context, network, addr string) (net.Conn, error)
}

// send connects to addr and writes request. The connection has the deadline of ctx, and the caller
// must close it.
func send(ctx context.Context, d Dialer, addr, request string) (net.Conn, error) {
	c, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	_ = c.SetDeadline(deadline) // If the connection is broken, the write below fails.
	if _, err := io.WriteString(c, request); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Get returns the body of url. If the status is not 200, it returns an error that contains the
// response. The connection is not reused.
func Get(ctx context.Context, client *http.Client, url string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	req.Close = true
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode == http.StatusOK {
		return string(body), err
	}
	return "", errors.New(strings.TrimSpace(resp.Status + " " + string(body)))
}
