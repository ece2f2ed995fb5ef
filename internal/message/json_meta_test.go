package message_test

import (
	"testing"

	"gopush/internal/message"
)

func TestAppendMembersWritesValidJSON(t *testing.T) {
	t.Parallel()
	for want, meta := range map[string]*message.Meta{
		``:                                   nil,
		`,"sender":{"user":"","client":"c"}`: {Sender: &message.Sender{Client: "c"}},
		`,"tags":{"a":"\"","b\n":""}`:        {Tags: map[string]string{"b\n": "", "a": `"`}},
		",\"sender\":{\"user\":\"\uFFFD\\\"\",\"client\":\"c\",\"info\":{\"a\":1},\"key_info\":\"{\"}": {
			Sender: &message.Sender{User: "\xff\"", Client: "c", Info: `{"a":1}`, KeyInfo: "{"},
		},
	} {
		if got := string(meta.AppendMembers(nil)); got != want {
			t.Errorf("AppendMembers = %s, want %s", got, want)
		}
	}
}
