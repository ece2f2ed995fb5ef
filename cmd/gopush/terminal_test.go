package main

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"gopush/client"
)

func TestTerminalControlCharactersAreEscaped(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ line, want string }{
		"text":                  {"a\tb ä 日本 שלום 👩‍👧\n", "a\tb ä 日本 שלום 👩‍👧\n"},
		"no end":                {"a", "a"},
		"clears the screen":     {"\x1b[2J\n", `\x1b[2J` + "\n"},
		"a bell and a delete":   {"\a\x7f\n", `\a\x7f` + "\n"},
		"a line that is forged": {"a\r\ngopush: pushed\n", `a\r\ngopush: pushed` + "\n"},
		"C1, as UTF-8":          {"\u009b2J\u0085\n", `\u009b2J\u0085` + "\n"},
		"C1, as a byte":         {"\x9b2J\n", `\x9b2J` + "\n"},
		"another direction":     {"a\u202eb\u2066c\n", `a\u202eb\u2066c` + "\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var got bytes.Buffer
			n, err := escapingWriter{&got}.Write([]byte(tc.line))
			if got.String() != tc.want || n != len(tc.line) || err != nil {
				t.Errorf("Write(%q) = %d, %v, and showed %q, want %q", tc.line, n, err, got.String(), tc.want)
			}
		})
	}
}

func TestNonTerminalOutputIsNotEscaped(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	fmt.Fprint(escapeIfTerminal(&out), "\x1b\u202e\x9b\n\n")
	if want := "\x1b\u202e\x9b\n\n"; out.String() != want {
		t.Errorf("wrote %q, want %q", out.String(), want)
	}
}

// A server's error is shown as one line. gopush's own errors may have several lines.
func TestErrorsAreEscapedOnTerminal(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		err  error
		want string
	}{
		{errors.Join(errors.New("a"), errors.New("b\x1b")), "gopush: a\nb\\x1b\n"},
		{fmt.Errorf("push: %w", &client.Error{Code: "c", Message: "a\nb\x1b"}), "gopush: push: c: a\\nb\\x1b\n"},
	} {
		var got bytes.Buffer
		printError(escapingWriter{&got}, tc.err)
		if got.String() != tc.want {
			t.Errorf("printError(%q) showed %q, want %q", tc.err, got.String(), tc.want)
		}
	}
}
