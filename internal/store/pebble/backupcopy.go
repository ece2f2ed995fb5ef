package pebble

import "io"

// CopyBackup copies a backup to w. It returns nil only if the backup is complete and undamaged. It
// calls progress after each block with the number of bytes copied and the percentage done.
func CopyBackup(w io.Writer, from io.Reader, progress func(size int64, percent int)) error {
	r := &blockReader{in: from}
	if _, err := r.readHeader(); err != nil {
		return err
	}
	if _, err := io.WriteString(w, backupMagic); err != nil {
		return err
	}
	for kind := byte(blockBegin); ; {
		if _, err := w.Write(r.buf); err != nil {
			return err
		}
		progress(r.offset, int(r.percent))
		if kind == blockEnd {
			return nil
		}
		var err error
		if kind, _, err = r.next(); err != nil {
			return err
		}
	}
}
