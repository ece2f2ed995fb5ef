package node

import (
	"context"
	"errors"
	"io"

	"gopush/internal/store/pebble"
	"gopush/internal/web"
)

var errStopping = errors.New("the node is stopping; make a backup when it runs again")

// serveBackups sets the backup handler in cfg. The returned function cancels the backups in
// progress, so that shutdown does not wait for them.
func (s *storage) serveBackups(cfg *web.Config) (stop func()) {
	serving, stop := context.WithCancel(context.Background())
	cfg.Backup = web.BackupHandler(*cfg, func(ctx context.Context, w io.Writer) error {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		defer context.AfterFunc(serving, func() { cancel(errStopping) })()
		return s.writeBackup(ctx, w)
	})
	return stop
}

// CopyBackup copies a backup to w. It returns nil only if the backup is complete and undamaged. It
// calls progress after each block.
func CopyBackup(w io.Writer, from io.Reader, progress func(size int64, percent int)) error {
	return pebble.CopyBackup(w, from, progress)
}

// Restore creates a data directory from a backup. The directory must be empty or missing, and is
// left in that state after an error. Restore calls progress periodically with the percentage done.
func Restore(dir string, from io.Reader, progress func(percent int)) (pebble.Restored, error) {
	return pebble.Restore(pebble.Config{Dir: dir}, from, progress)
}
