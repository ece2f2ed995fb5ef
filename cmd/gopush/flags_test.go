package main

import (
	"testing"

	"github.com/alecthomas/kong"

	"gopush/internal/config"
)

// A field with the tag kong:"-" also hides every embedded field of the same name.
func TestEveryCommandWithACertificateTakesItsKey(t *testing.T) {
	t.Parallel()
	parser, err := kong.New(new(cli), append(config.Options(nil), kong.Vars{"version": ""})...)
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range parser.Model.Leaves(false) {
		has := make(map[string]bool)
		for _, group := range command.AllFlags(false) {
			for _, flag := range group {
				has[flag.Name] = true
			}
		}
		needsKey := has["tls-cert"] || command.Name == "token"
		if needsKey && !has["tls-key"] {
			t.Errorf("gopush %s lacks --tls-key", command.Path())
		}
	}
}
