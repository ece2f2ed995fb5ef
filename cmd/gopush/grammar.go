package main

import (
	"cmp"
	"reflect"
	"strings"

	"github.com/alecthomas/kong"
)

// omitUnusedCommands makes a command start sooner. kong prepares the flags of all commands before
// it parses, and serve and check-config each have one for every setting. A line that does not begin
// with a command needs them all, for the list of commands or for a suggestion.
func (line commandLine) omitUnusedCommands() kong.Option {
	if len(line) == 0 || line[0] == "help" {
		return kong.IgnoreFields()
	}

	// The small commands stay here, because a node must not take their variables for mistakes.
	switch line[0] {
	case "serve":
		return kong.IgnoreFields(`^cli\.CheckConfig$`)
	case "check-config":
		return kong.IgnoreFields(`^cli\.Serve$`)
	}

	var others []string
	isCommand := false
	for field := range reflect.TypeFor[cli]().Fields() {
		if _, ok := field.Tag.Lookup("cmd"); !ok {
			continue
		}
		if line[0] == cmp.Or(field.Tag.Get("name"), strings.ToLower(field.Name)) {
			isCommand = true
		} else {
			others = append(others, field.Name)
		}
	}
	if !isCommand {
		return kong.IgnoreFields()
	}
	return kong.IgnoreFields(`^cli\.(` + strings.Join(others, "|") + `)$`)
}
