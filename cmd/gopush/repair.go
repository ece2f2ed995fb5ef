package main

import (
	"context"
	"fmt"

	"github.com/alecthomas/kong"

	"gopush/internal/node"
)

type repairCmd struct {
	Data string `required:"" placeholder:"DIR" help:"Data directory to repair, as in gopush serve --data. No node may be using it."`
}

// Help returns the text that is printed after the command's description.
func (*repairCmd) Help() string {
	return `Run this command if a node reports its data as incomplete or damaged and you have no backup, or after you have returned to a snapshot of the disk. It keeps all data that can still be read, and needs free space for up to two more copies of that data. If it fails, the data stays as it was.

Clients get a gap notice when they reconnect. Tokens that were revoked may become valid again, so revoke them again.

    gopush repair --data gopush-data
    gopush serve --data gopush-data
`
}

// Run repairs the data directory.
func (r *repairCmd) Run(ctx context.Context, app *kong.Kong, line commandLine) error {
	if err := line.checkUTF8(); err != nil {
		return err
	}
	ctx, stop := cancelOnHangup(ctx)
	defer stop()
	if r.Data == "" {
		return errEmptyFileName
	}
	repaired, err := node.Repair(ctx, r.Data)
	if err != nil {
		return err
	}
	if err := chownToDirOwner(r.Data); err != nil {
		return fmt.Errorf("the data is repaired, but does not belong to the owner of %s: %w", r.Data, err)
	}
	_, err = fmt.Fprintf(app.Stdout, "repaired %s; messages kept: %d\nIf a part of the data was unreadable, its messages are lost, and cannot be counted.\n"+
		"The old files are in %s. Delete that directory when you no longer need it.\n",
		r.Data, repaired.Messages, repaired.OldFiles)
	return err
}
