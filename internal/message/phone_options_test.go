package message_test

import (
	"strings"
	"testing"

	"gopush/internal/message"
)

func TestPhoneOptionsThatAServiceForbidsAreRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ options, cause string }{
		{`{"fcm":{"data":{"from":"ada"}}}`, `"from"`},
		{`{"fcm":{"android":{"data":{"google.a":1}}}}`, `"google.a"`},
		{`{"apns":{"headers":{"apns-push-type":"background","apns-priority":10}}}`, "background"},
		{`{"fcm":{"apns":{"headers":{"apns-priority":"high"}}}}`, `"high"`},
		{`{"apns":{"from":1,"headers":{"apns-push-type":"background","apns-priority":"5"}}}`, ""},
		{`{"fcm":{"data":{"from":null,"from_user":"ada"}},"expo":{"data":{"from":1}}}`, ""},
		{`{"fcm":{"data":{"message_type":"a"}}}`, `"message_type"`},
		{`{"fcm":{"data":{"gcm.notification.a":"a"}}}`, `"gcm.notification.a"`},
		{`{"apns":{"headers":{"apns-priority":1}}}`, ""},
		{`{"apns":{"headers":{"apns-priority":10,"apns-push-type":"alert"}}}`, ""},
	} {
		_, err := message.ParsePhone([]byte(c.options))
		if (err == nil) != (c.cause == "") || err != nil && !strings.Contains(err.Error(), c.cause) {
			t.Errorf("ParsePhone(%s) = %v, want the cause %q", c.options, err, c.cause)
		}
	}
}

func TestPhoneOptionsAreASmallObjectOfServices(t *testing.T) {
	t.Parallel()
	longest := `{"expo":{"a":"` + strings.Repeat("a", message.MaxPhoneBytes-len(`{"expo":{"a":""}}`)) + `"}}`
	for text, want := range map[string]string{`null`: "", `{ }`: "", `{ "expo": { } }`: `{"expo":{}}`, longest + " ": longest} {
		if got, err := message.ParsePhone([]byte(text)); got != want || err != nil {
			t.Errorf("ParsePhone(%.40s) = %.40q, %v, want %.40q", text, got, err, want)
		}
	}

	tooLong := strings.Replace(longest, "aa", "aaa", 1)
	for _, text := range []string{``, `{`, `[]`, `{"expo":1}`, `{"sms":{}}`, "{\"expo\":{\"\xff\":1}}", tooLong} {
		if got, err := message.ParsePhone([]byte(text)); err == nil {
			t.Errorf("ParsePhone(%.40q) = %.40q, want an error", text, got)
		}
	}
}
