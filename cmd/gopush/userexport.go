package main

import (
	"context"
	"errors"
	"fmt"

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
	done, err := callForUser(ctx, &c.userAction, line, func(p *client.Publisher, ctx context.Context, user string) (client.Export, error) {
		return p.ExportUser(ctx, user, out)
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
	if c.File != "-" {
		_, err = fmt.Fprintf(app.Stdout, "wrote the data of user %q to %s\n", c.User, c.File)
	}
	return err
}
