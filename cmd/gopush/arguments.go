package main

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/alecthomas/kong"

	"gopush/internal/base/charset"
)

// leadingArg is a positional argument after which other arguments may begin with a dash, such as
// the message -5, a list item or a token.
type leadingArg string

// flagLike matches arguments that look like a flag, whether or not the flag exists.
var flagLike = regexp.MustCompile(`^--?[a-z][a-z0-9.-]*(=|$)`)

// Decode is called by kong. It marks all following arguments that cannot be flags as positional.
func (w *leadingArg) Decode(ctx *kong.DecodeContext) error {
	if err := ctx.Scan.PopValueInto("string", (*string)(w)); err != nil {
		return err
	}
	tokens := ctx.Scan.PopWhile(func(t kong.Token) bool { return !t.IsEOL() })
	flags := true // false after "--"
	for i := range tokens {
		text, untyped := tokens[i].Value.(string)
		flags = flags && text != "--"
		if !flags || !untyped || tokens[i].Type != kong.UntypedToken || !strings.HasPrefix(text, "-") || text == "-" {
			continue
		}
		if !flagLike.MatchString(text) {
			tokens[i].Type = kong.PositionalArgumentToken
		} else if len(text) > 2 && text[1] != '-' && text != "-help" {
			return fmt.Errorf("%s is no flag; if it is not meant as one, write -- before it: %s -- %s", text, *w, shellQuote(text))
		}
	}
	for i := range tokens {
		ctx.Scan.PushToken(tokens[len(tokens)-1-i])
	}
	return nil
}

// addAdvice adds hints to a parse error of kong: for example, that a supposed flag may be a key or
// a message, or that a word processor has changed the dashes or quotes of a copied command.
func (line commandLine) addAdvice(err error) error {
	parse, ok := errors.AsType[*kong.ParseError](err)
	if !ok {
		return err
	}
	// EOL is kong's name for the end of the command line.
	if strings.Contains(err.Error(), `but got "EOL"`) {
		return fmt.Errorf("%w; the value of this flag is missing", err)
	}
	for _, argument := range line {
		switch {
		case err.Error() == "unexpected argument "+argument && strings.HasSuffix(argument, ".toml"):
			return fmt.Errorf("%w; to read settings from this file, write --config %s", err, argument)
		case strings.HasPrefix(argument, "–"), strings.HasPrefix(argument, "—"):
			return fmt.Errorf("%w; %s begins with a long dash, as word processors write it: write --%s", err, argument, strings.TrimLeft(argument, "–—"))
		case strings.ContainsAny(argument, "“”„"):
			return fmt.Errorf("%w; “ and ” are not quotation marks for a shell: write ' or \"", err)
		}
	}
	if command := commandPath(parse.Context); strings.HasPrefix(err.Error(), "unknown flag ") && command != "gopush" && command != "gopush serve" {
		return fmt.Errorf("%w; if it is not meant as a flag, write -- before it, and all flags before that", err)
	}
	return err
}

// checkUTF8 returns an error if an argument is not valid UTF-8. kong would silently replace the
// invalid bytes with U+FFFD.
func (line commandLine) checkUTF8() error {
	for i, argument := range line {
		if !utf8.ValidString(argument) {
			return fmt.Errorf("argument %d is not UTF-8; type it as UTF-8, or push bytes from standard input with --bytes", i+1)
		}
	}
	return nil
}

// warnIfKeyMistyped prints a warning if key contains characters that are probably unintended. The
// key is still used unchanged, because such characters are valid.
func warnIfKeyMistyped(stderr io.Writer, key string) {
	problem := charset.DescribeMistyped(key)
	if err := charset.CheckSecret(key); problem == "" && err != nil {
		problem = err.Error()
	}
	if problem != "" {
		fmt.Fprintf(stderr, "gopush: warning: key %q: %s\n", key, problem)
	}
}
