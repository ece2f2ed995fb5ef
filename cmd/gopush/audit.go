package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"gopush/internal/admin"
)

type auditCmd struct {
	Key   string `arg:"" optional:"" help:"List only the actions that affected this key."`
	User  string `placeholder:"ID" help:"List only the actions that affected this user."`
	Limit int    `default:"100" placeholder:"N" help:"Number of actions to list (${default})."`

	queryFlags `embed:""`
}

// Help returns the text that is printed after the command's description.
func (*auditCmd) Help() string {
	return `The newest action is listed first. Each node keeps its last 10,000 actions. To record the reason for an action, add ?reason=TEXT to its HTTP request:

    curl -X DELETE '127.0.0.1:6970/v1/keys/alice/messages?reason=asked+by+Alice'
    gopush audit alice
`
}

// Run prints the actions of administrators.
func (c *auditCmd) Run(ctx context.Context, app *kong.Kong, line commandLine) error {
	q := url.Values{}
	if c.Key != "" {
		q.Set("key", c.Key)
	}
	if c.User != "" {
		q.Set("user", c.User)
	}
	var page admin.AuditPage
	if printed, err := c.queryList(ctx, app, line, listing{"/v1/audit", q, "entries", c.Limit}, &page); printed || err != nil {
		return err
	}
	rows := make([][]string, len(page.Entries))
	for i := range page.Entries {
		e := &page.Entries[i]
		keys := strings.Join(e.Keys, ", ")
		if e.More > 0 {
			keys += fmt.Sprintf(" and %d more", e.More)
		}
		if e.User != "" {
			keys = strings.TrimSpace(keys + " user " + e.User)
		}
		rows[i] = []string{formatLocal(e.Time, time.DateTime), e.By, formatAddress(e.Address), e.Node, e.Action, keys, e.Reason, formatResult(e.Result)}
	}
	if err := printTable(app.Stdout, []string{"TIME", "BY", "ADDRESS", "NODE", "ACTION", "KEYS", "REASON", "RESULT"}, rows); err != nil {
		return err
	}
	return printIncompleteNote(app.Stderr, page.Missing, page.Next, "raise --limit, or name a key")
}

// formatResult formats the result of an action as text: {"deleted":14} becomes "deleted: 14".
func formatResult(result json.RawMessage) string {
	var fields map[string]json.RawMessage
	if json.Unmarshal(result, &fields) != nil {
		return strings.Trim(string(result), `"`)
	}
	// The other fields describe the start of a drain, and are of no use later.
	if _, isDrain := fields["phase"]; isDrain {
		fields = map[string]json.RawMessage{"node": fields["node"]}
		if fields["node"] == nil {
			return ""
		}
	}
	texts := make([]string, 0, len(fields))
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		texts = append(texts, name+": "+strings.Trim(string(fields[name]), `"`))
	}
	return strings.Join(texts, ", ")
}
