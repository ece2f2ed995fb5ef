package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"gopush/client"
)

// askFlags are the flags of commands that query a node for operators. Any node answers for the
// whole cluster.
type askFlags struct {
	JSON bool `name:"json" help:"Print the node's response as JSON."`

	adminFlags `embed:""`
}

// ask sends a GET request for path and decodes the response into answer. With --json, it also
// prints the response, and printed is true.
func (f *askFlags) ask(ctx context.Context, app *kong.Kong, line commandLine, path string, answer any) (printed bool, err error) {
	if err := line.checkText(); err != nil {
		return false, err
	}
	text, err := f.read(ctx, path)
	if err != nil {
		return false, f.advise(ctx, err)
	}
	if err := json.Unmarshal(text, answer); err != nil {
		return false, fmt.Errorf("what the node answers: %w", err)
	}
	if f.JSON {
		_, err = fmt.Fprintf(onScreen(app.Stdout), "%s\n", text)
	}
	return f.JSON, err
}

// read returns the body of the response to a GET request for path. If the node refuses the request,
// the error is a *client.Error.
func (f *askFlags) read(ctx context.Context, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	body, err := f.get(ctx, path)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

// isOlder reports whether err means that the node is too old to know the requested path. Public and
// ops listeners do not know the path either, but their errors say which listener they are.
func isOlder(err error) bool {
	refusal, ok := errors.AsType[*client.Error](err)
	return ok && refusal.Code == "not_found" && !strings.Contains(refusal.Message, "this is a public listener") && !strings.Contains(refusal.Message, "this is an ops listener")
}

// advise adds advice to err, including the case that the node runs an older version.
func (f *askFlags) advise(ctx context.Context, err error) error {
	if isOlder(err) {
		return fmt.Errorf("%w; an older version of gopush cannot answer this", err)
	}
	return f.adminFlags.advise(ctx, err)
}
