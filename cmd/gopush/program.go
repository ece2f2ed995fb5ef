package main

import (
	"os"
	"strings"
)

// programName returns the name by which this program was started, so that suggested commands work
// even if gopush is not in PATH.
func programName() string {
	if len(os.Args) == 0 || os.Args[0] == "" {
		return "gopush"
	}
	return shellQuote(os.Args[0])
}

// shellQuote quotes word, if necessary, so that a shell treats it as one argument.
func shellQuote(word string) string {
	plain := func(r rune) bool {
		return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune("_-./:,@%+=", r)
	}
	if word != "" && strings.TrimFunc(word, plain) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
