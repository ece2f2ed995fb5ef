package main

import (
	"context"
	"io"
)

// adminFlags holds the address of an admin listener and the credentials for it.
type adminFlags struct {
	Admin  string `aliases:"addr" default:"127.0.0.1:6970" placeholder:"ADDR" help:"Admin listener of a node: HOST:PORT, http://HOST:PORT or https://HOST:PORT (${default})."`
	APIKey string `env:"GOPUSH_API_KEY" placeholder:"SECRET" help:"API key, if the admin listener requires one. Prefer the environment variable, because other users of this machine can see flags in the process list"`

	nodeConfigFlags `embed:""`

	TLS tlsFlags `embed:""`
}

// get sends a GET request for path and returns the response body. If the node refuses the request,
// the error is a *client.Error.
func (f *adminFlags) get(ctx context.Context, path string) (io.ReadCloser, error) {
	return adminGet(ctx, f.Admin, path, f.APIKey, &f.TLS)
}

// addAdvice adds advice to the errors that new users commonly meet.
func (f *adminFlags) addAdvice(ctx context.Context, err error) error {
	return adminFlag{"--admin", f.Admin, &f.TLS}.addAdvice(ctx, err)
}
