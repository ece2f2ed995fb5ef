package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/alecthomas/kong"

	"gopush/client"
	"gopush/internal/node"
)

type backupCmd struct {
	File string `arg:"" help:"Backup file to write, or - for standard output. The file must not exist yet."`

	adminFlags `embed:""`
}

// Help returns the text that is printed after the command's description.
func (*backupCmd) Help() string {
	return `The node keeps running during the backup. The file contains the messages, consumer groups and tokens that were stored when the backup began. The file appears only when it is complete, and only your user can read it.

    gopush backup gopush-$(date +%F).backup
    gopush backup - | zstd > gopush.backup.zst
    gopush restore gopush-2026-12-24.backup --data /var/lib/gopush
`
}

// silence is how long the command waits for data before it gives up. A working node sends data
// continuously.
const silence = time.Minute

var errSilent = fmt.Errorf("the node has sent nothing for %v", silence)

// Run writes the backup.
func (b *backupCmd) Run(ctx context.Context, app *kong.Kong, line commandLine) error {
	if err := line.checkText(); err != nil {
		return err
	}
	ctx, stop := untilHangup(ctx)
	defer stop()
	if b.File == "-" {
		if isTerminal(os.Stdout) {
			return errors.New("a terminal cannot show a backup: name a file, or pipe it to a program")
		}
		_, err := b.copyTo(ctx, os.Stdout, app.Stderr)
		return err
	}
	file, err := createBackup(b.File)
	if err != nil {
		return err
	}
	defer file.discard()
	written, err := b.copyTo(ctx, file, app.Stderr)
	if err == nil {
		err = file.keep()
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(app.Stdout, "wrote %s to %s\n", size(int(written)), b.File)
	return err
}

// untilHangup returns a context that also ends on SIGHUP, when the terminal or SSH connection is
// closed. This lets the command remove its incomplete output.
func untilHangup(ctx context.Context) (context.Context, context.CancelFunc) {
	if signal.Ignored(syscall.SIGHUP) { // for example, under nohup
		return context.WithCancel(ctx)
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}

// copyTo writes the backup to w, and returns its size.
func (b *backupCmd) copyTo(ctx context.Context, w, screen io.Writer) (written int64, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silent := time.AfterFunc(silence, func() { cancel(errSilent) })
	defer silent.Stop()
	body, err := b.get(ctx, "/v1/backup")
	if err != nil {
		return 0, b.advise(ctx, err)
	}
	defer body.Close()
	line := newStatusLine(screen)
	defer line.end()
	err = node.CopyBackup(w, body, func(copied int64, percent int) {
		silent.Reset(silence)
		written = copied
		line.show("%s, %d %%", size(int(copied)), percent)
	})
	if cause := context.Cause(ctx); err != nil && cause != nil {
		err = cause
	}
	return written, err
}

// advise adds advice to err. Both an older node and the wrong listener respond with not_found, so
// advise checks the address to tell them apart.
func (b *backupCmd) advise(ctx context.Context, err error) error {
	refusal, ok := errors.AsType[*client.Error](err)
	if !ok || refusal.Code != "not_found" {
		return b.adminFlags.advise(ctx, err)
	}
	settings, err := b.TLS.config()
	if err != nil {
		return err
	}
	if wrong := (question{"http", "v1/push", settings}).wrongAddress(ctx, b.Admin); wrong != nil {
		return fmt.Errorf("--admin: %w", wrong)
	}
	return errors.New("this node runs an older version, which makes no backups: stop it, and copy its data folder")
}
