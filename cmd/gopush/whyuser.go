package main

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"gopush/internal/admin"
)

// explainUser prints the ban, the mutes and the notifications of a user.
func (c *whyCmd) explainUser(ctx context.Context, app *kong.Kong, line commandLine) error {
	var report admin.UserNotifications
	printed, err := c.query(ctx, app, line, "/v1/users/"+url.PathEscape(c.User)+"/notifications", &report)
	if err != nil || printed {
		return err
	}
	now := time.Now()
	if !report.Erased.IsZero() {
		fmt.Fprintf(app.Stdout, "The user was erased (%s), which deletes the earlier personal messages.\n", formatTime(report.Erased, now))
	}
	if !report.Banned.IsZero() {
		fmt.Fprintf(app.Stdout, "The user has been banned or signed out everywhere since %s.\n", formatTime(report.Banned, now))
	}
	for _, k := range report.Keys {
		if k.MutedUntil.Year() == 9999 {
			fmt.Fprintf(app.Stdout, "%s is muted without an end.\n", escapeCell(k.Key))
		} else if !k.MutedUntil.IsZero() {
			fmt.Fprintf(app.Stdout, "%s is muted until %s.\n", escapeCell(k.Key), formatTime(k.MutedUntil, now))
		}
	}
	all := slices.Concat(report.Scheduled, report.Cancelled, report.Notifications)
	if len(all) == 0 {
		fmt.Fprintln(app.Stderr, `gopush: the user has no messages in inboxes; for other keys, run "gopush why KEY --user ID"`)
	}
	for _, n := range all {
		text := strings.TrimSpace(n.Text + " " + n.Advice)
		heading := strings.TrimSpace(n.Key + "  " + n.ID + "  " + n.Name)
		if n.State != "" {
			states := strings.Join(slices.Compact([]string{n.Outcome, n.Sight, n.State}), ", ")
			heading += "  " + strings.ReplaceAll(states, "_", " ")
		}
		fmt.Fprintf(app.Stdout, "%s  %s\n    %s\n", formatTime(n.Time, now), escapeCell(heading), escapeCell(text))
	}
	if !report.More {
		return nil
	}
	return printIncompleteNote(app.Stderr, nil, "more", "name a key")
}
