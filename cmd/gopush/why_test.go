package main

import (
	"io"
	"strings"
	"testing"

	"gopush/internal/admin"
)

// A user's own row is left out only if it repeats the user's only device. That holds at any place
// in the list.
func TestWhyShowsEachReceiptThatAddsSomething(t *testing.T) {
	t.Parallel()
	users := []struct {
		receipts []admin.Receipt
		rows     string
	}{
		{[]admin.Receipt{{User: "ann", State: "read"}}, "ann (any) read - "},
		{[]admin.Receipt{{User: "bob", State: "sent"}, {User: "bob", Device: "tv", State: "sent"}}, "bob tv sent - "},
		{[]admin.Receipt{{User: "eve", State: "read"}, {User: "eve", Device: "tv", State: "sent"}}, "eve (any) read - eve tv sent - "},
		{
			[]admin.Receipt{{User: "joe", State: "sent"}, {User: "joe", Device: "pc", State: "sent"}, {User: "joe", Device: "tv", State: "sent"}},
			"joe (any) sent - joe pc sent - joe tv sent - ",
		},
	}
	for first := range users {
		var e explanation
		want := "USER DEVICE STATE LAST CONFIRMED "
		for i := range users {
			user := users[(first+i)%len(users)]
			e.Receipts = append(e.Receipts, user.receipts...)
			want += user.rows
		}

		var out strings.Builder
		err := e.print(&out, io.Discard)
		if got := strings.Join(strings.Fields(out.String()), " ") + " "; got != want || err != nil {
			t.Errorf("the table is %q, %v; want %q", got, err, want)
		}
	}
}

func TestWhyExplainsUser(t *testing.T) {
	t.Parallel()
	const (
		request = "GET /v1/users/42/notifications"
		report  = `{"keys":[{"key":"a","muted_until":"2100-01-01T00:00:00Z"},{"key":"b"}]}`
	)
	node := cannedNode{request: report}
	node.expect(t, "why --user 42 --json", report+"\n")
	cannedNode{}.expect(t, "why --user 42", "error: unexpected: "+request)

	var out strings.Builder
	err := node.run(t, "why --user 42", &out)
	if got := out.String(); err != nil || !strings.HasPrefix(got, "a is muted until ") || strings.Contains(got, "b is muted") {
		t.Errorf("why printed %q, %v; want that only a is muted", got, err)
	}
}

func TestWhyOfUserPrintsOnlyTheNotesThatApply(t *testing.T) {
	t.Parallel()
	for note, report := range map[string]string{
		"has been banned":        `{"banned":"2020-01-01T00:00:00Z","notifications":[{}]}`,
		"no messages in inboxes": `{}`,
		"name a key":             `{"more":true,"notifications":[{}]}`,
	} {
		for body, want := range map[string]bool{report: true, `{"notifications":[{}]}`: false} {
			var out strings.Builder
			err := cannedNode{"GET /v1/users/42/notifications": body}.run(t, "why --user 42", &out)
			if err != nil || strings.Contains(out.String(), note) != want {
				t.Errorf("for %s, why printed %q, %v; want %q: %v", body, &out, err, note, want)
			}
		}
	}
}
