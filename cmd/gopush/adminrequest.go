package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"gopush/client"
	"gopush/internal/base/charset"
)

// adminGet sends a GET request for path to the admin listener at addr, and returns the response
// body. If the node refuses the request, the error is a *client.Error.
func adminGet(ctx context.Context, addr, path, apiKey string, certs *tlsFlags) (io.ReadCloser, error) {
	secret, err := normalizeAPIKey(apiKey)
	if err != nil {
		return nil, err
	}
	settings, err := certs.config()
	if err != nil {
		return nil, err
	}
	if _, err := newGetRequest(ctx, addr, path); err != nil { // This only checks the address.
		return nil, fmt.Errorf("--admin: %w", err)
	}
	httpClient := &http.Client{
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: settings, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	publisher, err := client.NewPublisher(client.PublisherConfig{Addr: nodeURL(addr), APIKey: secret, HTTPClient: httpClient})
	if err != nil {
		return nil, err
	}
	return publisher.Get(ctx, path)
}

// newGetRequest returns a GET request for path at the listener addr. If addr contains a user and
// password, newGetRequest moves them to the Authorization header, so that errors that quote the URL
// do not show them.
func newGetRequest(ctx context.Context, addr, path string) (*http.Request, error) {
	addr = nodeURL(addr)
	// NewPublisher is called only to validate the address.
	if _, err := client.NewPublisher(client.PublisherConfig{Addr: addr}); err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(addr, "/")+path, nil)
	if err != nil {
		return nil, errors.New("give one address, not several")
	}
	if user := req.URL.User; user != nil {
		password, _ := user.Password()
		req.SetBasicAuth(user.Username(), password)
		req.URL.User = nil
	}
	return req, nil
}

// normalizeAPIKey trims apiKey as a node trims its own API keys, and refuses invisible characters
// in it.
func normalizeAPIKey(apiKey string) (string, error) {
	secret := charset.Trim(apiKey)
	if err := charset.CheckVisible(secret); err != nil {
		return "", fmt.Errorf("--api-key or GOPUSH_API_KEY: %w", err)
	}
	return secret, nil
}
