package pusher

import (
	"testing"

	"gopush/internal/message"
)

func TestUnstoredEventOfAClientHasNoIDAndOnlyAMembersUserID(t *testing.T) {
	t.Parallel()
	const event = `{"event":"client-a","channel":"c","data":"1"`
	for userID, want := range map[string]string{"": event + "}", "7": event + `,"user_id":"7"}`} {
		meta := &message.Meta{Sender: new(message.Sender), Tags: map[string]string{eventTag: "client-a", userIDTag: userID}}
		if got := (encoding{hasIDs: true}).Append(nil, "c", &message.Message{ID: 4, Payload: []byte("1"), Meta: meta}); string(got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
