package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

var (
	// manualCommand matches the arguments of gopush, up to the end of its code span or its command.
	manualCommand = regexp.MustCompile("(?m)(?:^|[`(/]|\\$ )gopush ([a-z][^`|;&()\n]*)")

	// consoleTask matches a row of the table that lists a command for each page of the console.
	consoleTask = regexp.MustCompile("(?m)^\\|[^|]*\\|[^|]*\\| (`gopush .*) \\|$")
)

func TestCommandsHaveTheFlagsOfTheManual(t *testing.T) {
	t.Parallel()
	_, parsed, err := commandLine{"help"}.parse()
	if err != nil {
		t.Fatal(err)
	}
	pages, err := filepath.Glob("../../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	examples, err := filepath.Glob("../../examples/*/README.md")
	if err != nil {
		t.Fatal(err)
	}
	pages = append(pages, examples...)
	checked := 0
	for _, page := range append(pages, "../../README.md") {
		content, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		text := string(content)
		if filepath.Base(page) == "console.md" {
			// The title of the column gives this flag to all its commands.
			for _, row := range consoleTask.FindAllStringSubmatch(text, -1) {
				text += manualCommand.ReplaceAllString(row[1], "$0 --config") + "\n"
			}
		}
		for _, found := range manualCommand.FindAllStringSubmatch(text, -1) {
			checked++
			if flag := findUnknownFlag(parsed.Model.Node, strings.Fields(found[1])); flag != "" {
				t.Errorf("%s has gopush %s, but that command has no flag --%s", page, found[1], flag)
			}
		}
	}
	if checked < 100 {
		t.Errorf("found only %d commands in the manual", checked)
	}
}

// findUnknownFlag returns the first flag in args that their command lacks, or "".
func findUnknownFlag(command *kong.Node, args []string) string {
	for _, arg := range args {
		if i := slices.IndexFunc(command.Children, func(c *kong.Node) bool { return c.Name == arg }); i >= 0 {
			command = command.Children[i]
		}
		flag, isFlag := strings.CutPrefix(arg, "--")
		name, _, _ := strings.Cut(flag, "=")
		hasName := func(f *kong.Flag) bool { return f.Name == name || slices.Contains(f.Aliases, name) }
		if isFlag && name != "" && !slices.ContainsFunc(slices.Concat(command.AllFlags(false)...), hasName) {
			return name
		}
	}
	return ""
}
