package main

import (
	"os"
	"strings"
)

// program returns the name by which this program was started, so that suggested commands work even
// if gopush is not in PATH.
func program() string {
	if len(os.Args) == 0 || os.Args[0] == "" {
		return "gopush"
	}
	return quoted(os.Args[0])
}

// quoted quotes word, if necessary, so that a shell treats it as one argument.
func quoted(word string) string {
	plain := func(r rune) bool {
		return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune("_-./:,@%+=", r)
	}
	if word != "" && strings.TrimFunc(word, plain) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
