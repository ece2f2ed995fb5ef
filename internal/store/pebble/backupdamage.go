package pebble

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"unicode/utf8"
)

// This file finds out what happened to a backup that cannot be read. The errors never quote the
// input, apart from an error code, because a wrong file may contain secrets.

// damageSampleBytes is how many further bytes are read from a backup once it has turned out to be
// invalid. They are examined to find out what damaged it.
const damageSampleBytes = 4 << 10

// errChangedAsText returns the error for a backup that a program has damaged by treating it as
// text. The argument describes the change.
func errChangedAsText(change string) error {
	return fmt.Errorf("the backup is damaged: a program treated it as text, and %s; copy the original again as binary data, "+
		"without ssh -t, docker -t, FTP's ASCII mode or PowerShell's > and |, or make a new one with gopush backup FILE", change)
}

func errPacked(format, command string) error {
	return fmt.Errorf("this file is compressed or packed with %s: unpack it first, for example with %s", format, command)
}

func errNotBackup(label string) error {
	return fmt.Errorf("this is not a backup of gopush, but %s", label)
}

// explainPrefix returns the error for input that begins with a known signature, or nil.
func explainPrefix(start []byte) error {
	const pipe = " FILE | gopush restore - --data DIR"
	for _, known := range []struct {
		prefix string
		err    error
	}{
		{"\x1f\x8b", errPacked("gzip", "gzip -dc"+pipe)},
		{"\x28\xb5\x2f\xfd", errPacked("zstd", "zstd -dc"+pipe)},
		{"\xfd7zXZ\x00", errPacked("xz", "xz -dc"+pipe)},
		{"BZh", errPacked("bzip2", "bzip2 -dc"+pipe)},
		{"\x04\x22\x4d\x18", errPacked("lz4", "lz4 -dc"+pipe)},
		{"PK\x03\x04", errPacked("zip", "unzip FILE")},
		{"7z\xbc\xaf\x27\x1c", errPacked("7-Zip", "7z x FILE")},
		{"Z29wdXNoIGJhY2t1cC", errors.New("the backup is encoded as base64: decode it first, for example with base64 -d" + pipe)},
		{"age-encryption.org/", errors.New("this file is encrypted with age: decrypt it first")},
		{"-----BEGIN PGP MESSAGE", errors.New("this file is encrypted with PGP: decrypt it first")},
		{"Salted__", errors.New("this file is encrypted with openssl: decrypt it first")},
		{"REDIS0", errNotBackup("a dump of Redis: load it into redis-server")},
		{"version https://git-lfs", errNotBackup("a Git LFS pointer: fetch the file with git lfs pull")},
		{"HTTP/", errors.New("this file begins with HTTP headers: download the backup again, without curl's -i")},
		{"103\r\n111\r\n112\r\n", errChangedAsText("wrote each byte as a number")},
	} {
		if bytes.HasPrefix(start, []byte(known.prefix)) {
			return known.err
		}
	}
	if len(start) > 257 && bytes.HasPrefix(start[257:], []byte("ustar")) {
		return errPacked("tar", "tar -xf FILE")
	}
	return nil
}

var (
	firstLine = regexp.MustCompile(`^gopush backup ([0-9]+)(\r*\n|\r|.?)`)
	errorCode = regexp.MustCompile(`^[a-z_]{1,32}$`)
)

// explainStart returns an error that explains why the input does not begin with backupMagic. The
// argument holds the first bytes of the input.
func explainStart(start []byte) error {
	if err := explainPrefix(start); err != nil {
		return err
	}
	text, encoding := undoEncoding(start)
	line := firstLine.FindSubmatch(text)
	switch {
	case line == nil:
		return explainOther(text)
	case encoding != "":
		return errChangedAsText(encoding)
	case bytes.HasSuffix(line[2], []byte("\r\n")):
		return errChangedAsText("changed its line ends from LF to CR LF")
	case string(line[2]) == "\r":
		return errChangedAsText("changed its line ends from LF to CR")
	case string(line[2]) != "\n":
		return errChangedAsText("removed or replaced its line ends")
	}
	return fmt.Errorf("a later version of gopush wrote this backup (layout %.9s), or its first line is damaged: restore it with the version that wrote it", line[1])
}

// undoEncoding undoes a conversion of the input to UTF-16, UTF-32, or UTF-8 with a byte-order
// mark, far enough to recover ASCII text. It also returns a description of the conversion, which is
// empty if it found none.
func undoEncoding(start []byte) (text []byte, change string) {
	if text, ok := bytes.CutPrefix(start, []byte("\xef\xbb\xbf")); ok {
		return text, "put a UTF-8 byte-order mark before it"
	}
	head := start[:min(len(start), 16)]
	switch zeros := bytes.Count(head, []byte{0}); {
	case zeros < 7 || zeros == len(head):
		return start, ""
	case zeros > 8:
		change = "converted it to UTF-32"
	default:
		change = "converted it to UTF-16, as Windows PowerShell does"
	}
	// Invalid bytes, such as a byte-order mark, count as U+FFFD.
	return bytes.TrimLeft(bytes.ReplaceAll(start, []byte{0}, nil), "\ufffd"), change
}

// explainOther returns the error for input that does not begin as a backup in any encoding.
func explainOther(text []byte) error {
	const again = ": the download failed; check the address and the API key, and use gopush backup or curl --fail"
	var answer struct{ Error struct{ Code string } }
	trimmed := bytes.TrimSpace(text)
	switch at := bytes.Index(text, []byte("gopush backup 1")); {
	case bytes.HasPrefix(trimmed, []byte("<")):
		return errNotBackup("an HTML or XML page, probably an error or login page" + again)
	case json.Unmarshal(trimmed, &answer) == nil && errorCode.MatchString(answer.Error.Code):
		return errNotBackup("the JSON error " + answer.Error.Code + again)
	case bytes.HasPrefix(trimmed, []byte("{")):
		return errNotBackup("JSON, probably an error message" + again)
	case at > 0:
		return fmt.Errorf("the backup is damaged: %d other bytes come before it, such as a message of a shell or of ssh; remove them", at)
	case isZeros(text):
		return errNotBackup("zeros: the copy was not finished")
	case isText(text):
		return errNotBackup("text, perhaps an error message")
	}
	return errors.New("this is not a backup of gopush; if it is compressed or encrypted, unpack it first")
}

func isZeros(b []byte) bool { return len(bytes.Trim(b, "\x00")) == 0 }

// isText reports whether b is UTF-8, apart from a last character that may be incomplete.
func isText(b []byte) bool {
	for cut := range min(len(b), utf8.UTFMax) {
		if utf8.Valid(b[:len(b)-cut]) {
			return true
		}
	}
	return false
}

// withSample returns a copy of its argument, the bytes that were read last, followed by up to
// damageSampleBytes of further input.
func (r *blockReader) withSample(read []byte) []byte {
	// An error only makes the sample shorter, so it is ignored.
	more, _ := io.ReadAll(io.LimitReader(r.in, damageSampleBytes))
	return append(bytes.Clone(read), more...)
}

// explainBlock examines a block that has a wrong checksum or is incomplete. The first argument
// holds the bytes of the block that have been read so far. If explainBlock finds the cause of the
// damage, it returns an error that names the cause. Otherwise it returns err.
func (r *blockReader) explainBlock(read []byte, err error) error {
	block := r.withSample(read)
	if len(block) < blockHeaderSize {
		return err
	}
	if r.number == 0 {
		// An intact first block has zero bytes in its header, and contains timestamps that are not
		// valid UTF-8. If the zero bytes are missing or the block is valid UTF-8, a program has
		// treated the backup as text.
		const reachesTimes = blockHeaderSize + 16
		switch {
		case len(block) < reachesTimes:
		case !bytes.Contains(block[:blockHeaderSize], []byte{0}):
			return errChangedAsText("removed its zero bytes, as a shell variable does")
		case isText(block) && !isZeros(block):
			return errChangedAsText("re-encoded the bytes above 127, as PowerShell and editors do")
		}
	}
	if !isHeader(r.number, block) {
		if isZeros(block) {
			return fmt.Errorf("%w, and zeros fill the rest", r.truncatedError(r.offset-int64(len(read))))
		}
		return err
	}
	contents, length := block[blockHeaderSize:], int(binary.LittleEndian.Uint32(block[2:]))
	for end := range contents {
		if isHeader(r.number+1, contents[end:]) {
			return explainLength(contents[:end], length, err)
		}
	}
	if len(contents) >= length+blockHeaderSize && isZeros(contents[length:]) {
		return fmt.Errorf("%w, and zeros fill the rest", r.truncatedError(r.offset-int64(len(read)-len(bytes.TrimRight(read, "\x00")))))
	}
	return err
}

// explainLength returns the error for a block with damaged contents. It finds the cause by
// comparing the actual size of the contents with the length in the block's header. If both are
// equal, it returns err.
func explainLength(contents []byte, length int, err error) error {
	missing, lineEnds := length-len(contents), bytes.Count(contents, []byte("\n"))
	switch {
	case missing == 0:
		return err
	case missing < 0:
		return fmt.Errorf("the backup is damaged: %d other bytes were inserted into it", -missing)
	case missing <= lineEnds && bytes.Count(contents, []byte("\r\n")) <= missing:
		return errChangedAsText("changed its line ends from CR LF to LF")
	case !bytes.Contains(contents, []byte("\r")) && missing <= lineEnds+len(contents)/32:
		return errChangedAsText("removed its CR bytes, as a conversion of line ends does")
	}
	return fmt.Errorf("the backup is damaged: %d bytes are missing in its middle", missing)
}

// explainTrailingBytes returns the error for a backup that has the given extra bytes after its last
// block.
func explainTrailingBytes(rest []byte) error {
	if len(bytes.Trim(rest, "\r\n")) == 0 {
		return fmt.Errorf("the backup is damaged: a program treated it as text, and added a line end after its end; remove the last %d bytes", len(rest))
	}
	return errors.New("the backup is damaged: there is something after its end")
}
