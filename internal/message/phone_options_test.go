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
	} {
		_, err := message.ParsePhone([]byte(c.options))
		if (err == nil) != (c.cause == "") || err != nil && !strings.Contains(err.Error(), c.cause) {
			t.Errorf("ParsePhone(%s) = %v, want the cause %q", c.options, err, c.cause)
		}
	}
}
