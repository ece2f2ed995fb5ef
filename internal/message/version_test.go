package message_test

import (
	"reflect"
	"strings"
	"testing"

	"gopush/internal/message"
)

func TestOptionsAreStoredButClientsSeeOnlyTheVersion(t *testing.T) {
	t.Parallel()
	meta := &message.Meta{Name: `a"b`, First: 17979642194297236, Expires: 1, Phone: `{"apns":{}}`}
	if got, err := message.DecodeMeta(meta.Encode(nil)); err != nil || !reflect.DeepEqual(got, meta) {
		t.Errorf("DecodeMeta returns %+v, %v; want %+v", got, err, meta)
	}
	if got, want := string(meta.AppendMembers(nil)), `,"name":"a\"b","first_id":"1797964219429-7236"`; got != want {
		t.Errorf("AppendMembers returns %s, want %s", got, want)
	}

	m := message.Message{ID: 4, Payload: []byte("1"), Meta: meta}
	if got := string(m.AppendJSON(nil, false, false)); !strings.Contains(got, `"first_id"`) {
		t.Errorf("clients get %s, want the version too", got)
	}
	if got, want := string(m.AppendJSON(nil, true, false)), `{"msg":"1","mid":4,"gid":0}`; got != want {
		t.Errorf("the oldest clients get %s, want %s", got, want)
	}
}
