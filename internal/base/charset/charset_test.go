package charset_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
	"unicode/utf8"

	"gopush/internal/base/charset"
)

const greeting = "Grüße 你好 👋\r\nnext line"

// utf16Of returns text as UTF-16 with a byte-order mark.
func utf16Of(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func TestDecodeFollowsTheByteOrderMark(t *testing.T) {
	t.Parallel()
	for name, input := range map[string]string{
		"UTF-8":                 greeting,
		"UTF-8 with a mark":     "\ufeff" + greeting,
		"UTF-16, little endian": utf16Of(binary.LittleEndian, greeting),
		"UTF-16, big endian":    utf16Of(binary.BigEndian, greeting),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, err := charset.Decode([]byte(input))
			if string(got) != greeting || err != nil {
				t.Errorf("Decode(%q) = %q, %v, want %q", input, got, err, greeting)
			}
			for how, in := range map[string]io.Reader{
				"whole": strings.NewReader(input), "byte by byte": iotest.OneByteReader(strings.NewReader(input)),
				"EOF with the last bytes": iotest.DataErrReader(strings.NewReader(input)),
			} {
				if got, err := io.ReadAll(charset.NewReader(in)); string(got) != greeting || err != nil {
					t.Errorf("NewReader, %s: %q, %v, want %q", how, got, err, greeting)
				}
			}
		})
	}
}

func TestDecodeReportsPositionOfInvalidText(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ saved, want string }{
		"Latin-1":                     {"a\nGr\xfc\xdfe", "line 2, column 3: not UTF-8; save the text as UTF-8"},
		"after two-byte letters":      {"éé\xfc", "line 1, column 3: not UTF-8"},
		"half a character at the end": {"é\xc3", "line 1, column 2: not UTF-8"},
		"half a character of UTF-16":  {"\xff\xfea\x00\x3d\xd8b\x00", "line 1, column 2: not UTF-8"},
		"half a unit of UTF-16":       {"\xff\xfea\x00b", "line 1, column 2: not UTF-8"},
		"UTF-32":                      {"\xff\xfe\x00\x00a\x00\x00\x00", "line 1, column 1: not UTF-8"},
		"UTF-32, big endian":          {"\x00\x00\xfe\xff\x00\x00\x00a", "not UTF-8"},
		"a surrogate in UTF-8":        {"\xed\xa0\x80", "line 1, column 1: not UTF-8"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, err := charset.Decode([]byte(tt.saved))
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("Decode(%q) = %q, %v, want the error %q", tt.saved, got, err, tt.want)
			}
		})
	}
}

func TestDecodeNamedCharset(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, body, want, problem string }{
		{"utf-8", "é", "é", ""},
		{"UTF8", "\ufeffé", "é", ""},
		{"utf-8", "\xe9", "", "line 1, column 1: not UTF-8"},
		{"utf-16", "\xe9\x00", "é", ""},
		{"utf-16be", "\x00\xe9", "é", ""},
		{"utf-16", utf16Of(binary.BigEndian, "é"), "é", ""},
		{"ISO-8859-1", "\xe9\x93", "é“", ""},
		{"windows-1252", "\x80 5", "€ 5", ""},
		{"windows-1252", "Ã¼", "ÃƒÂ¼", ""}, // The name counts, even if the bytes are valid UTF-8.
		{"us-ascii", "a", "a", ""},
		{"US-ASCII", "Grüße", "Grüße", ""},
		{"ascii", "Gr\xfc\xdfe", "", "line 1, column 3: not UTF-8"},
		{"gbk", "\xc4\xe3\xba\xc3", "你好", ""},
		{"gbk", "a\n\xff\xff", "", "line 2, column 1: not gbk"},
		{"shift_jis", "\x82\xa0", "あ", ""},
		{"windows-1251", "\xcf\xf0", "Пр", ""},
		{"utf-7", "a", "", `unknown charset "utf-7"`},
		{"hz-gb-2312", "a", "", `unknown charset "hz-gb-2312"`},
		{"", "a", "", `unknown charset ""`},
	} {
		got, err := charset.DecodeNamed(tt.name, []byte(tt.body))
		if string(got) != tt.want || (err != nil) != (tt.problem != "") || err != nil && !strings.Contains(err.Error(), tt.problem) {
			t.Errorf("From(%q, %q) = %q, %v, want %q, %q", tt.name, tt.body, got, err, tt.want, tt.problem)
		}
	}
	if _, err := charset.DecodeNamed("klingon", nil); !errors.Is(err, charset.ErrUnknown) {
		t.Errorf("From(klingon) = %v, want ErrUnknown", err)
	}
}

func TestUTF8IsNeverChanged(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"a\x1a", "a\x00b\x00", "\x00a\x00b", "a\ufffdb", "a\rb", "a\n\ufeffb"} {
		for _, input := range []string{text, "\ufeff" + text} {
			decoded, err := charset.Decode([]byte(input))
			read, readErr := io.ReadAll(charset.NewReader(strings.NewReader(input)))
			if string(decoded) != text || string(read) != text || err != nil || readErr != nil {
				t.Errorf("%q: Decode = %q, %v; NewReader gives %q, %v", input, decoded, err, read, readErr)
			}
		}
	}
}

func TestInvisibleCharacters(t *testing.T) {
	t.Parallel()
	for s, want := range map[string]string{
		"a secret, büro 你好 👋 👩\u200d🎨 ❤️ می\u200cخواهم": "", "": "", "a\u200db": "U+200D", "b\ufffdro": "U+FFFD",
		"a\r": "U+000D (carriage return)", "a\tb": "U+0009 (tab)", "\ufeffa": "U+FEFF (byte-order mark)", "a\u00a0": "U+00A0 (no-break space)",
		"a\u200bb": "U+200B (zero-width space)", "a\u00adb": "U+00AD", "a\u3000": "U+3000", "a\u2028": "U+2028", "a\ufe0f": "U+FE0F", "a\u3164": "U+3164",
		"a\xff": "not UTF-8", "a\x00b\x00": charset.HasNUL,
	} {
		for name, check := range map[string]func(string) error{"CheckVisible": charset.CheckVisible, "CheckSecret": charset.CheckSecret} {
			if err := check(s); (err != nil) != (want != "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s(%+q) = %v, want %q", name, s, err, want)
			}
		}
	}
	for _, s := range []string{" a", "a "} {
		if charset.CheckVisible(s) != nil || charset.CheckSecret(s) == nil {
			t.Errorf("%q: CheckVisible = %v, CheckSecret = %v, want nil and an error", s, charset.CheckVisible(s), charset.CheckSecret(s))
		}
	}
}

func TestTrim(t *testing.T) {
	t.Parallel()
	if got := charset.Trim("\ufeff\u00a0 a\u00a0b \t\r\n\u200b"); got != "a\u00a0b" {
		t.Errorf("Trim = %+q, want only the ends trimmed", got)
	}
}

// A typed line is returned immediately, however short it is.
func TestReaderReturnsShortLineImmediately(t *testing.T) {
	t.Parallel()
	for _, typed := range []string{"\n", "\xff\xfe\n\x00", "\ufeff\n"} {
		in, out := io.Pipe()
		go io.WriteString(out, typed)
		b := make([]byte, 8)
		if n, err := charset.NewReader(in).Read(b); string(b[:n]) != "\n" || err != nil {
			t.Errorf("after %q Read = %q, %v, want a line end", typed, b[:n], err)
		}
		in.Close()
	}
}

// FuzzDecode checks that Decode returns valid UTF-8 and leaves plain text unchanged, and that
// NewReader gives the same result however its input is split.
func FuzzDecode(f *testing.F) {
	for _, b := range []string{
		greeting, "\ufeff" + greeting, utf16Of(binary.LittleEndian, greeting), utf16Of(binary.BigEndian, greeting), "\xff\xfe", "\xef\xbb", "\xff",
		"\xff\xfe\x3d\xd8", "h\x00i\x00", "\x00h\x00i", "\n\x00", "\na\x00b", "a\x1a\x1ab\x1a\x1a", "\x1a", "\xff\xfe\x00\x00", "Gr\xfc\xdfe", "",
	} {
		f.Add([]byte(b))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		text, err := charset.Decode(b)
		if err == nil && !utf8.Valid(text) {
			t.Fatalf("Decode(%q) = %q, which is not UTF-8", b, text)
		}
		if charset.IsPlain(b) && !(err == nil && bytes.Equal(text, b)) {
			t.Fatalf("%q is plain, and Decode = %q, %v", b, text, err)
		}
		read, readErr := io.ReadAll(charset.NewReader(&chunkedReader{in: bytes.NewReader(b)}))
		if readErr != nil || err == nil && !bytes.Equal(read, text) {
			t.Fatalf("NewReader(%q) returned %q, %v; Decode %q", b, read, readErr, text)
		}
		for _, name := range []string{"utf-16", "windows-1252", "gbk", "iso-2022-jp"} {
			if text, err := charset.DecodeNamed(name, b); err == nil && !utf8.Valid(text) {
				t.Fatalf("From(%s, %q) = %q, which is not UTF-8", name, b, text)
			}
		}
	})
}

// chunkedReader is a reader that returns 0 to 4 bytes at a time.
type chunkedReader struct {
	in    io.Reader
	reads int
}

func (p *chunkedReader) Read(b []byte) (int, error) {
	p.reads++
	return p.in.Read(b[:min(len(b), p.reads%5)])
}

func BenchmarkIsPlain(b *testing.B) {
	for name, text := range map[string]string{"ASCII": strings.Repeat("x", 128), "Chinese": strings.Repeat("你好", 21)} {
		b.Run(name, func(b *testing.B) {
			body := []byte(text)
			b.SetBytes(int64(len(body)))
			for b.Loop() {
				if !charset.IsPlain(body) {
					b.Fatal("not plain")
				}
			}
		})
	}
}
