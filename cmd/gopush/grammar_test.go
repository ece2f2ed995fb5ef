package main

import (
	"slices"
	"strings"
	"testing"
)

func TestACommandPreparesOnlyItsOwnFlags(t *testing.T) {
	t.Parallel()
	prepared := func(line ...string) (names []string) {
		parser, err := commandLine(line).newParser(new(cli))
		if err != nil {
			t.Fatal(err)
		}
		for _, command := range parser.Model.Children {
			names = append(names, command.Name)
		}
		return names
	}
	all := prepared("--help")
	without := func(name string) []string {
		return slices.DeleteFunc(slices.Clone(all), func(other string) bool { return other == name })
	}

	exceptions := map[string][]string{"help": all, "serve": without("check-config"), "check-config": without("serve")}
	for _, name := range all {
		want, ok := exceptions[name]
		if !ok {
			want = []string{name}
		}
		if got := prepared(name); !slices.Equal(got, want) {
			t.Errorf("gopush %s prepares %v, want %v", name, got, want)
		}
	}
}

func TestMisspelledCommandsAndFlagsGetSuggestions(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"pusj k 1":            `"push"`,
		"copystore":           `"copy-store"`,
		"push --expirr=1 k 1": `"--expire"`,
		"serve --looops=1":    `"--loops"`,
	} {
		if _, _, err := commandLine(strings.Fields(line)).parse(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("gopush %s: %v, want the suggestion %s", line, err, want)
		}
	}
}
