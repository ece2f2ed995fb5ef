package web

import (
	"strings"
	"testing"
	"unicode/utf8"

	"gopush/internal/message"
)

// Subscribers get a payload with the field Compact as it is, so a wrong mark would send them
// invalid JSON.
func TestOnlyCompactJSONInUTF8IsMarked(t *testing.T) {
	t.Parallel()
	for payload, want := range map[string]bool{
		`{"a":[1,"b c"]}`: true, "{\"a\":\"订单\"}\r\n": true, `42`: true,
		`{"a": 1}`: false, `{"a":1`: false, `hello`: false, ``: false, "\"\xff\"": false,
	} {
		p := message.Push{Payload: []byte(payload), Text: utf8.ValidString(payload)}
		warning := inspectPayload(&p, nil)
		if p.Compact != want || (warning != nil) != (payload == `{"a":1`) {
			t.Errorf("inspectPayload(%q) set Compact to %v, and warned %v", payload, p.Compact, warning)
		}
	}
}

func TestDeepJSONIsNotCalledInvalid(t *testing.T) {
	t.Parallel()
	deep := strings.Repeat(`{"a":`, message.MaxDepth+1) + "1" + strings.Repeat("}", message.MaxDepth+1)
	if got := inspectPayload(&message.Push{Payload: []byte(deep), Text: true}, nil); got != errDeepJSON {
		t.Errorf("the warning is %v, want %v", got, errDeepJSON)
	}
}

func TestOnlyEncodedFormsGetTheirWarning(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]error{
		"text=hello":   errEncodedForm,
		"user[Name]=1": errEncodedForm,
		"hello+you%21": errEncodedForm,
		"a|b=c":        nil,
		"a^2=b":        nil,
		"aGVsbG8gdQ==": nil,
	} {
		if got := warnAboutText([]byte(body), nil); got != want {
			t.Errorf("the warning for %q is %v, want %v", body, got, want)
		}
	}
}

func TestWarningAboutOnlyTheKeyIsUnchanged(t *testing.T) {
	t.Parallel()
	if got := joinWarnings(errCutOffKey, nil); got != errCutOffKey {
		t.Errorf("the warning is %v, want %v", got, errCutOffKey)
	}
}
