package command

// PublicCommands returns the names of the commands and subcommands that clients of a public
// listener can run, such as "xinfo|stream", so that a test can find the commands that it does not
// cover.
func PublicCommands() (names []string) {
	_, all := newTable()
	for _, c := range all {
		if c.run != nil && !c.rights.has(adminOnly) && !c.rights.has(hidden) {
			names = append(names, c.fullName)
		}
	}
	return names
}
