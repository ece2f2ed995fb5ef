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

// askFlags are those of commands that ask any node what operators want to know. It answers for all nodes.
type askFlags struct {
	JSON bool `name:"json" help:"Print the node's response as JSON."`

	adminFlags `embed:""`
}

// ask reads the answer to GET of path into answer. With --json it also prints the answer.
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

// read returns the node's answer. The error is a *client.Error if the node refuses.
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

// isOlder reports whether a node does not know a path since it is older than this program. The other listeners do not know it either, and say what they are.
func isOlder(err error) bool {
	refusal, ok := errors.AsType[*client.Error](err)
	return ok && refusal.Code == "not_found" && !strings.Contains(refusal.Message, "this is a public listener") && !strings.Contains(refusal.Message, "this is an ops listener")
}

// advise adds what to do.
func (f *askFlags) advise(ctx context.Context, err error) error {
	if isOlder(err) {
		return fmt.Errorf("%w; an older version of gopush cannot answer this", err)
	}
	return f.adminFlags.advise(ctx, err)
}
