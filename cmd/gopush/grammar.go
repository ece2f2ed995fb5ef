package main

import "github.com/alecthomas/kong"

// omitUnusedCommands makes a node start sooner. kong prepares the flags of all commands before it
// parses, and most flags belong to bench and check-config. The other commands must stay, because a
// node accepts the environment variables that they declare.
func (line commandLine) omitUnusedCommands() kong.Option {
	if len(line) > 0 && line[0] == "serve" {
		return kong.IgnoreFields(`^cli\.(Bench|CheckConfig)$`)
	}
	return kong.IgnoreFields()
}
