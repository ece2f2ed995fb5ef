package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/alecthomas/kong"

	"gopush/client"
)

type userExportCmd struct {
	userAction `embed:""`

	File string `arg:"" optional:"" default:"-" help:"File to write, which must not exist yet. The default is standard output."`
}

// Run writes the export. Like a backup, the file appears only when the whole response has arrived,
// and only its owner can read it.
func (c *userExportCmd) Run(ctx context.Context, app *kong.Kong, line commandLine) error {
	ctx, stop := cancelOnHangup(ctx)
	defer stop()
	out := app.Stdout
	commit := func() error { return nil }
	if c.File != "-" {
		file, err := createBackup(c.File)
		if err != nil {
			return err
		}
		defer file.discard()
		out, commit = file, file.commit
	}
	var head exportHead
	done, err := c.call(ctx, line, func(p *client.Publisher, ctx context.Context, user string) (client.Export, error) {
		return p.ExportUser(ctx, user, io.MultiWriter(out, &head))
	})
	if err == nil {
		err = commit()
	}
	if err != nil {
		return err
	}
	printUserWarning(app.Stderr, done.Warning)
	if done.Incomplete {
		return errors.New("the export may lack old keys, which the nodes are still entering into their index; repeat it later")
	}
	if head.isEmpty() {
		printUserWarning(app.Stderr, fmt.Sprintf("found no data of user %q; check the ID", c.User))
	}
	if c.File != "-" {
		_, err = fmt.Fprintf(app.Stdout, "wrote the data of user %q to %s\n", c.User, c.File)
	}
	return err
}

// exportHead keeps the first bytes of an export, which are all bytes of an export without data.
type exportHead []byte

const maxExportHead = 16 << 10

// Write implements io.Writer.
func (h *exportHead) Write(p []byte) (int, error) {
	*h = append(*h, p[:min(len(p), maxExportHead-len(*h))]...)
	return len(p), nil
}

// isEmpty reports whether the export has only the lines "user" and "end", and the user has never
// been online.
func (h *exportHead) isEmpty() bool {
	return len(*h) < maxExportHead && bytes.Count(*h, []byte("\n")) == 2 && bytes.Contains(*h, []byte(`"last_seen":null`))
}
