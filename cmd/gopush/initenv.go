package main

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/alecthomas/kong"

	"gopush/internal/cli/setup"
	"gopush/internal/config"
)

// printEnvironment prints the variables of a node for a container platform. Only these go to
// standard output, so that a platform's tool can read them from there.
func (c *initCmd) printEnvironment(app *kong.Kong) error {
	node, backend, err := setup.Environment(setup.Options{Domain: c.Domain, Listen: c.Listen, Origins: c.Origin})
	if err != nil {
		return err
	}
	// Check the values of the flags, with examples of the variables that a platform adds.
	environ := append(strings.Split(node, "\n"), "PORT=8080", "DATABASE_URL=postgres://localhost/app")
	var flags []string
	// Pass the origins as a flag, so that an error does not name a variable that the user never
	// set.
	if len(c.Origin) > 0 {
		flags = []string{"--allowed-origins=" + strings.Join(c.Origin, ",")}
	}
	if _, err := config.Load(flags, environ); err != nil {
		return err
	}
	fmt.Fprintln(app.Stderr, "# The node needs these variables, and also PORT and DATABASE_URL. Keep them secret.")
	if _, err := fmt.Fprint(app.Stdout, node); err != nil {
		return err
	}
	fmt.Fprintf(app.Stderr, "\n# Your backend needs these variables:\n%s\n", backend)
	fmt.Fprintf(app.Stderr, "# Clients connect to https://%s, from pages of %s.\n", cmp.Or(c.Domain, "HOST"), describeOrigins(c.Origin))
	fmt.Fprintln(app.Stderr, "# The health check is /readyz. The console is at /console/, and asks for the API key.")
	if c.Domain == "" {
		fmt.Fprintln(app.Stderr, "# Replace HOST with the host name that the platform gives to the node.")
	}
	return nil
}
