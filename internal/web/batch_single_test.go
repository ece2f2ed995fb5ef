package web

import (
	"reflect"
	"testing"

	"gopush/internal/message"
)

const packagePush = `{"messages":[{"key":"inbox:#42","wake_after":30,"priority":"high","replace":"likes",` +
	`"idempotency_key":"0b9c6e0e-58f1-4a3c-9d5e-3f1f3b0c7a11","payload":{"title":"Ada, Ben and Cleo like your review"}}]}`

func FuzzParseSingle(f *testing.F) {
	if _, ok := parseSingle([]byte(packagePush)); !ok {
		f.Error("a push of the packages does not take the shortcut")
	}
	f.Add([]byte(packagePush))
	f.Add([]byte(`{"messages":[{"payload":1`))
	for _, members := range []string{
		``, `"payload": null `, `"payload":[1, 2]`, `"payload":1,"key":"a"`, `"payload":1},{"payload":2`, `"key":"a,b","payload":1`,
		`"key":"\u0061","payload":1`, `"key":","payload":1`, `"expire":1,"expire":null,"payload":"ä"`, `"expire":-1,"payload":1`,
		`"key":a","payload":1`, `"key":"a"b","payload":1`, "\"key\":\"a\tb\",\"payload\":1",
		"\"key\":\"\xff\",\"payload\":1",
	} {
		f.Add([]byte(`{"messages":[{` + members + `}]}`))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		var want batch
		err := parseJSON(body, &want)
		if err == nil && len(want.Messages) == 1 {
			want.Messages[0].isCompact = message.SyntaxOf(want.Messages[0].Payload) == message.CompactJSON
		}
		if got, ok := parseSingle(body); ok && (err != nil || !reflect.DeepEqual(got, want)) {
			t.Errorf("parseSingle(%q) = %+v, want %+v and the error %v", body, got, want, err)
		}
	})
}

func BenchmarkParsePackagePush(b *testing.B) {
	body := []byte(packagePush)
	b.Run("shortcut", func(b *testing.B) {
		for b.Loop() {
			parseSingle(body)
		}
	})
	b.Run("reflection", func(b *testing.B) {
		for b.Loop() {
			_ = parseJSON(body, new(batch))
		}
	})
}
