package message_test

import (
	"testing"

	"gopush/internal/message"
)

func TestNoticesLeaveOutEmptyFields(t *testing.T) {
	t.Parallel()
	for want, notice := range map[string]interface{ AppendJSON([]byte) []byte }{
		`{"deleted":{"key":"a\u2028"}}`:                      &message.Deletion{Key: "a\u2028"},
		`{"deleted":{"key":"a","ids":["0-4","1-0"]}}`:        &message.Deletion{Key: "a", IDs: []int64{4, 10000}},
		`{"read":{"key":"a","id":"0-4","unread":3}}`:         &message.ReadMarker{Key: "a", ID: 4, Unread: 3},
		`{"user":"","client":"c"}`:                           &message.Sender{Client: "c"},
		`{"user":"u","client":"c","info":1,"key_info":true}`: &message.Sender{User: "u", Client: "c", Info: "1", KeyInfo: "true"},
	} {
		if got := notice.AppendJSON(nil); string(got) != want {
			t.Errorf("AppendJSON() of %+v = %s, want %s", notice, got, want)
		}
	}
}

func TestOnlyOpaquePayloadsThatAreNotTextGetBase64(t *testing.T) {
	t.Parallel()
	binary := []byte("\xff")
	for _, c := range []struct {
		m    message.Message
		want string
	}{
		{message.Message{Payload: binary}, `,"base64":"/w=="`},
		{message.Message{Payload: []byte("你好")}, ""},
		{message.Message{Payload: binary, Form: message.Fields}, ""},
		{message.Message{Payload: binary, Text: true}, ""}, // Text saves the second check.
	} {
		if got := c.m.AppendBase64(nil); string(got) != c.want {
			t.Errorf("AppendBase64() of %+v = %s, want %s", c.m, got, c.want)
		}
	}
}

func TestDamagedJSONIsToldFromOrdinaryText(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		`{a:1}`: true, `[ {a:1}]`: true, `'{"a":1}'`: true, `"a"b"`: true,
		`{"a":1}`: false, `"a"`: false, `[info] started`: false, `"Hi", she said`: false, `he said "hi"`: false, `"`: false, ``: false,
	} {
		if got := message.IsDamagedJSON([]byte(text)); got != want {
			t.Errorf("IsDamagedJSON(%s) = %t, want %t", text, got, want)
		}
	}
}
