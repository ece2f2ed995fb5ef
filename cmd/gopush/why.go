package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/alecthomas/kong"

	"gopush/internal/admin"
	"gopush/internal/message"
)

type whyCmd struct {
	Key string `arg:"" optional:"" help:"The key that the message was pushed to. Without a key, the command explains the notifications of --user."`
	ID  string `arg:"" optional:"" name:"id" help:"The message ID from the response to the push. Without an ID, the command lists the recent messages of the key."`

	User string `placeholder:"USER" help:"Explain what happened for this user only."`

	queryFlags `embed:""`
}

// Help returns the text that is printed after the command's description.
func (*whyCmd) Help() string {
	return `The command exits with 0 if the message was delivered, or is a signal for live pages and nothing is wrong, and with 1 otherwise. If clients have saved positions in the key, it also shows for each user and device whether the message was only sent, or was acknowledged or read.

    gopush why alice
    gopush why alice 1797964219429-7236
    gopush why chat:lobby --user 42
    gopush why --user 42
`
}

// Validate checks the arguments. It is called by kong.
func (c *whyCmd) Validate() error {
	if c.Key == "" && (c.User == "" || c.ID != "") {
		return errors.New(`expected "<key>" or --user`)
	}
	if c.ID == "" {
		return nil
	}
	_, err := message.ParseID(c.ID)
	return err
}

// explanation is the response of GET /v1/why for one message.
type explanation admin.Explanation

func formatEvent(e admin.Event) string {
	return formatTime(e.Time, time.Now()) + "  " + escapeCell(e.Text)
}

// outcomes is the response of GET /v1/why for all messages of a key.
type outcomes admin.Outcomes

// whyResponse is implemented by both kinds of response.
type whyResponse interface {
	print(out, errs io.Writer) error
	isDelivered() bool
}

// Run prints the outcome of one message, or of the recent messages of a key.
func (c *whyCmd) Run(ctx context.Context, app *kong.Kong, line commandLine) error {
	if c.Key == "" {
		return c.explainUser(ctx, app, line)
	}
	q, response := url.Values{"key": {c.Key}}, whyResponse(new(outcomes))
	if c.User != "" {
		q.Set("user", c.User)
	}
	if c.ID != "" {
		q.Set("id", c.ID)
		response = new(explanation)
	}
	printed, err := c.query(ctx, app, line, "/v1/why?"+q.Encode(), response)
	if err == nil && !printed {
		err = response.print(app.Stdout, app.Stderr)
	}
	if list, isList := response.(*outcomes); err == nil && !printed && isList && len(list.all()) == 0 && (list.Note == "" || list.IsUnused) {
		// Ask about an arbitrary message, because that response lists similar keys.
		q.Set("id", message.FormatID(message.IDAt(time.Now())))
		other := new(explanation)
		_, err = c.query(ctx, app, line, "/v1/why?"+q.Encode(), other)
		if err == nil && len(other.Similar) > 0 {
			fmt.Fprintln(app.Stderr, "gopush: similar keys are "+escapeCell(strings.Join(other.Similar, ", ")))
		}
	}
	if err == nil && !response.isDelivered() {
		app.Exit(exitFailure)
	}
	return err
}

func isDelivered(outcome string) bool {
	return outcome == "delivered" || outcome == "late" || outcome == "signal"
}

func (e *explanation) isDelivered() bool { return isDelivered(e.Outcome) }

// print prints the explanation, the advice, the events and the receipts.
func (e *explanation) print(out, errs io.Writer) error {
	text := escapeCell(e.Text)
	if e.Advice != "" {
		text += "\n" + escapeCell(e.Advice)
	}
	if len(e.Similar) > 0 {
		text += "\nSimilar keys: " + escapeCell(strings.Join(e.Similar, ", "))
	}
	for _, step := range e.Events {
		text += "\n" + formatEvent(step)
	}
	if _, err := fmt.Fprintln(out, text); err != nil || len(e.Receipts) == 0 {
		return err
	}
	return e.printReceipts(out, errs)
}

// printReceipts prints the state of the message for each user and device.
func (e *explanation) printReceipts(out, errs io.Writer) error {
	var rows [][]string
	for i, r := range e.Receipts {
		if repeatsOnlyDevice(r, e.Receipts[i+1:]) {
			continue
		}
		confirmed := ""
		if !r.Time.IsZero() {
			confirmed = formatTime(r.Time, time.Now())
		}
		rows = append(rows, []string{formatHolder(r.User, r.Token), cmp.Or(r.Device, "(any)"), r.State, confirmed})
	}
	fmt.Fprintln(out)
	if err := printTable(out, []string{"USER", "DEVICE", "STATE", "LAST CONFIRMED"}, rows); err != nil || !e.MoreReceipts {
		return err
	}
	return printIncompleteNote(errs, nil, "more", "name a user with --user, or list all with gopush receipts")
}

// repeatsOnlyDevice reports whether r is the receipt of a user or token that has one device, with
// the same state. The receipts of the devices are at the start of "following".
func repeatsOnlyDevice(r admin.Receipt, following []admin.Receipt) bool {
	isDevice := func(i int) bool { return i < len(following) && following[i].Device != "" }
	return r.Device == "" && isDevice(0) && !isDevice(1) && following[0].State == r.State
}

// all returns the stored messages and those that are gone, newest first.
func (o *outcomes) all() []admin.Outcome {
	all := slices.Concat(o.Messages, o.Gone)
	slices.SortStableFunc(all, func(a, b admin.Outcome) int { return cmp.Compare(parseOutcomeID(b), parseOutcomeID(a)) })
	return all
}

// parseOutcomeID returns the ID of o, or 0 if it is invalid.
func parseOutcomeID(o admin.Outcome) int64 {
	id, _ := message.ParseID(o.ID)
	return id
}

func (o *outcomes) isDelivered() bool {
	all := o.all()
	if slices.ContainsFunc(all, func(m admin.Outcome) bool { return !isDelivered(m.Outcome) }) {
		return false
	}
	if len(o.Messages) == 0 && o.Note != "" {
		return !o.IsUnused && len(o.Refusals) == 0
	}
	return len(all) > 0
}

// print prints a line for each message.
func (o *outcomes) print(out, errs io.Writer) error {
	if o.Note != "" {
		fmt.Fprintln(out, escapeCell(o.Note))
		if o.IsUnused {
			fmt.Fprintln(errs, "gopush: no client has subscribed to this key")
		}
	} else if len(o.Messages) == 0 {
		fmt.Fprintln(errs, "gopush: no message is stored for this key")
	}
	for _, refusal := range o.Refusals {
		fmt.Fprintln(out, formatEvent(refusal))
	}
	for _, push := range append(o.Cancelled, o.Scheduled...) {
		fmt.Fprintln(out, formatEvent(push))
	}
	if o.MoreScheduled {
		fmt.Fprintln(errs, `gopush: more pushes are scheduled: "gopush push KEY --list" shows all`)
	}
	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	for _, m := range o.all() {
		at := formatTime(cmp.Or(m.Time, message.IDTime(parseOutcomeID(m))), time.Now())
		outcome := m.Outcome
		if m.Receipt != "" {
			outcome += " (" + m.Receipt + ")"
		}
		fmt.Fprintln(table, strings.Join([]string{escapeCell(m.ID), at, escapeCell(outcome), escapeCell(m.Text)}, "\t"))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	next := ""
	if o.More {
		next = "more"
	}
	return printIncompleteNote(errs, o.Missing, next, "older messages can be asked for by their ID")
}
