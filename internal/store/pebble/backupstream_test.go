package pebble_test

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"gopush/internal/store/pebble"
	"gopush/internal/testkit/vary"
)

func TestDamagedBackupIsRefused(t *testing.T) {
	t.Parallel()
	whole := string(frameBackup([]byte(strings.Repeat("a line of a message\r\nand another\n\xff", 40)), 0))
	const secret = "hunter2"
	middle := len(whole) / 2
	for name, c := range map[string]struct{ input, want string }{
		"unix2dos":          {strings.ReplaceAll(whole, "\n", "\r\n"), "as binary data"},
		"dos2unix":          {strings.ReplaceAll(whole, "\r\n", "\n"), "the backup"},
		"added line end":    {whole + "\r\n", "after its end"},
		"U+FFFD":            {string([]rune(whole)), "as binary data"},
		"gzip":              {"\x1f\x8b\x08" + secret, "unpack it first"},
		"truncated":         {whole[:middle], "cut off"},
		"truncated at once": {whole[:5], "cut off"},
		"preallocated":      {whole[:middle] + strings.Repeat("\x00", len(whole)-middle), "damaged before byte"},
		"changed byte":      {whole[:middle] + "#" + whole[middle+1:], "damaged before byte"},
		"API keys":          {"backend:" + secret, "not a backup"},
		"later layout":      {strings.Replace(whole, "backup 1", "backup 12", 1), "later version"},
	} {
		err := pebble.CopyBackup(io.Discard, strings.NewReader(c.input), func(int64, int) {})
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), secret) {
			t.Errorf("%s: CopyBackup = %v, want an error with %q that does not quote the input", name, err, c.want)
		}
	}
}

func FuzzCopyBackup(f *testing.F) {
	f.Add(frameBackup([]byte("entries\r\n"), 0))
	f.Add([]byte("\xff\xfeg\x00o\x00"))
	vary.Fuzz(f, 200, func(t *testing.T, input []byte) {
		var copied bytes.Buffer
		if pebble.CopyBackup(&copied, bytes.NewReader(input), func(int64, int) {}) == nil && !bytes.Equal(copied.Bytes(), input) {
			t.Errorf("CopyBackup accepted %q and wrote %q", input, &copied)
		}
	})
}
