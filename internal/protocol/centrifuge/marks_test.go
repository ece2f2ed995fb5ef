package centrifuge

import (
	"bytes"
	"strings"
	"testing"

	"gopush/internal/feature/inbox"
	"gopush/internal/message"
)

func TestProtobufClientWithAnInboxGetsOrdinaryPushes(t *testing.T) {
	t.Parallel()
	m := &message.Message{ID: 4, Payload: []byte("1"), Expires: message.Never}
	got := (&client{format: frameProtobuf, traits: countsInbox}).Encoding().Append(nil, "k", m)
	if want := frameProtobuf.Append(nil, "k", m); !bytes.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBriefInboxKeepsItsFirstMessageAndTheFlags(t *testing.T) {
	t.Parallel()
	page := &inbox.Page{Messages: []inbox.Item{{ID: 8, IsArchived: true}, {ID: 4}}}
	const want = `{"messages":[{"offset":8,"read":false,"archived":true}],`
	if got := encodeInbox(page, 1, true); !bytes.HasPrefix(got, []byte(want)) || page.Next != message.FormatID(8) {
		t.Errorf("got %s, want %s… and a next page", got, want)
	}
}

func TestOnlyBriefInboxOmitsTheFlagsOfUnreadMessages(t *testing.T) {
	t.Parallel()
	for _, isBrief := range []bool{false, true} {
		got := encodeInbox(&inbox.Page{Messages: []inbox.Item{{ID: 4}}}, 1000, isBrief)
		if hasFlags := bytes.Contains(got, []byte(`"read":false,"archived":false`)); hasFlags == isBrief {
			t.Errorf("with brief = %t, the page is %s", isBrief, got)
		}
	}
}

func TestForecastCountsTowardsTheSizeOfAnInbox(t *testing.T) {
	t.Parallel()
	const maxBytes = 2000
	for userBytes, want := range map[int]int{1: 2, maxBytes: 1} {
		page := &inbox.Page{Messages: []inbox.Item{{ID: 8}, {ID: 4}}}
		page.Forecast = &inbox.Forecast{User: strings.Repeat("u", userBytes)}
		if encodeInbox(page, maxBytes, false); len(page.Messages) != want {
			t.Errorf("beside a user of %d bytes, the page has %d messages, want %d", userBytes, len(page.Messages), want)
		}
	}
}
