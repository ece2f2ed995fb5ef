package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/alecthomas/kong"

	"gopush/client"
)

type phoneCmd struct {
	Test phoneTestCmd `cmd:"" help:"Send a notification to each phone of a user now, and print the services' responses."`
}

type phoneTestCmd struct {
	userAction `embed:""`
}

// Help returns the text that is printed after the command's description.
func (*phoneTestCmd) Help() string {
	return `For each failure, the command prints the likely remedy. It fails unless the user has a phone, and every notification is accepted.

    gopush phone test 42
`
}

// Run sends the notifications, and prints the answers.
func (c *phoneTestCmd) Run(ctx context.Context, app *kong.Kong, line commandLine) error {
	results, err := c.call(ctx, line, (*client.Publisher).TestPhones)
	if err != nil {
		return err
	}
	if len(results) == 0 {
		return fmt.Errorf("user %q has no phones; the app must register with POST /v1/phones after the user has signed in", c.User)
	}
	var out strings.Builder
	failures := 0
	for _, r := range results {
		fmt.Fprintf(&out, "%s %s: %s\n", escapeCell(cmp.Or(r.App, "browser")), escapeCell(r.Token), escapeCell(r.Outcome))
		if r.Outcome != "accepted" {
			failures++
		}
		for _, text := range []string{r.Error, r.Remedy} {
			if text != "" {
				fmt.Fprintf(&out, "  %s\n", escapeCell(text))
			}
		}
	}
	if _, err := fmt.Fprint(app.Stdout, out.String()); err != nil || failures == 0 {
		return err
	}
	return fmt.Errorf("the test has failed for %d of %s", failures, formatCount(len(results), "phone"))
}
