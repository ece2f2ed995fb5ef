package message_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"gopush/internal/message"
	"gopush/internal/testkit/vary"
)

func TestMetaSurvivesEncoding(t *testing.T) {
	for name, want := range map[string]*message.Meta{
		"none":             nil,
		"anonymous sender": {Sender: &message.Sender{}},
		"sender":           {Sender: &message.Sender{User: "4\x002", Client: "c", Info: `{"a":1}`, KeyInfo: strings.Repeat("1", 300)}},
		"only key info":    {Sender: &message.Sender{KeyInfo: "1"}},
		"tags":             {Tags: map[string]string{"": "no name", "no value": "", "a": "b"}},
		"both":             {Sender: &message.Sender{User: "42"}, Tags: map[string]string{"a": "b"}},
		"high priority":    {IsHigh: true},
		"wake_after":       {Wake: message.WakesAlways, WakeAfter: message.MaxWakeAfter},
		"trims":            {Trims: true},
		"except":           {Except: 1<<63 + 5},
	} {
		got, err := message.DecodeMeta(want.Encode(nil))
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: DecodeMeta = %+v, %v, want %+v", name, got, err, want)
		}
	}
}

// Stores keep the encoding, so these bytes must have the same meaning in every later version.
func TestDecodeMetaReadsTheStoredFormat(t *testing.T) {
	const unknownField = "\x63\x03new"
	got, err := message.DecodeMeta([]byte("\x01\x0242\x02\x01c" + unknownField + "\x03\x011\x04\x012\x05\x01a\x06\x01b"))
	want := &message.Meta{Sender: &message.Sender{User: "42", Client: "c", Info: "1", KeyInfo: "2"}, Tags: map[string]string{"a": "b"}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("DecodeMeta = %+v, %v, want %+v", got, err, want)
	}
}

func TestDecodeMetaRefusesTruncatedFields(t *testing.T) {
	for _, encoded := range []string{"\x01", "\x07\x01a", "\x01\x03ab", "\x01\xff", "\x01\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"} {
		if _, err := message.DecodeMeta([]byte(encoded)); !errors.Is(err, message.ErrMeta) {
			t.Errorf("DecodeMeta(%q) = %v, want ErrMeta", encoded, err)
		}
	}
}

func FuzzDecodeMeta(f *testing.F) {
	f.Add([]byte("\x01\x0242\x05\x01a\x06\x01b"))
	vary.Fuzz(f, 2000, func(t *testing.T, encoded []byte) {
		first, err := message.DecodeMeta(encoded)
		if err != nil || first == nil || first.Sender == nil && first.Tags == nil {
			return
		}
		if second, err := message.DecodeMeta(first.Encode(nil)); err != nil || !reflect.DeepEqual(first, second) {
			t.Errorf("%+v became %+v, %v", first, second, err)
		}
	})
}

// The scripts of stores read and compare these bytes, so the order of the fields matters too.
func TestEachFieldOfMetaHasFixedBytes(t *testing.T) {
	const zeros = "\x00\x00\x00\x00\x00\x00\x00"
	all := &message.Meta{
		Stream: message.StreamMark{Kind: message.StreamNext, Before: 4, State: "s"},
		Sender: &message.Sender{User: "u", Client: "c", Info: "1", KeyInfo: "2"},
		Except: 1, Name: "n", First: 2, Expires: 3, Phone: "p", Wake: message.WakesNever, WakeAfter: 4,
		IsHigh: true, KeepsTags: true, Trims: true, Tags: map[string]string{"b": "2", "a": "1"},
	}
	const encodedAll = "\x08\x02\x02\x04\x09\x01s" + "\x01\x01u\x02\x01c\x03\x011\x04\x012" +
		"\x07\x08" + zeros + "\x01" + "\x0a\x01n" + "\x0b\x08" + zeros + "\x02" + "\x0d\x08" + zeros + "\x03" +
		"\x0c\x01p" + "\x0e\x01\x02" + "\x11\x08" + zeros + "\x04" + "\x12\x00\x0f\x00\x10\x00" +
		"\x05\x01a\x06\x011\x05\x01b\x06\x012"

	for encoded, m := range map[string]*message.Meta{encodedAll: all, "\x01\x00": {Sender: &message.Sender{}}} {
		if got := m.Encode(nil); string(got) != encoded {
			t.Errorf("Encode(%+v) = %q, want %q", m, got, encoded)
		}
		if got, err := message.DecodeMeta([]byte(encoded)); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("DecodeMeta(%q) = %+v, %v, want %+v", encoded, got, err, m)
		}
	}
}

func TestDecodeMetaRefusesValuesOfAnotherSize(t *testing.T) {
	for _, encoded := range []string{"\x08\x00", "\x08\x01\x02", "\x08\x02\x00\x01", "\x0e\x00", "\x0e\x02ab", "\x0b\x09123456789"} {
		if _, err := message.DecodeMeta([]byte(encoded)); !errors.Is(err, message.ErrMeta) {
			t.Errorf("DecodeMeta(%q) = %v, want ErrMeta", encoded, err)
		}
	}
}

func TestCommonMetasCostNoAllocation(t *testing.T) {
	var none *message.Meta
	mark := &message.Meta{Stream: message.StreamMark{Kind: message.StreamNext, Before: 4, State: "state"}}
	buffer := make([]byte, 0, 100)
	encoded := mark.Encode(nil)
	var kept *message.Meta
	for name, f := range map[string]func(){
		"Encode":            func() { mark.Encode(buffer) },
		"AppendMembers":     func() { mark.AppendMembers(buffer) },
		"DecodeStreamEntry": func() { message.DecodeStreamEntry(8, encoded, nil) },
		"WithTrims":         func() { kept = none.WithTrims() },
	} {
		if n := testing.AllocsPerRun(10, f); n != 0 {
			t.Errorf("%s allocates %v times", name, n)
		}
	}
	if !kept.Trims {
		t.Error("WithTrims() has not set Trims")
	}
}

func TestSenderAndTagsCountTowardsTheLimit(t *testing.T) {
	const others = len("ab") + 16 + len("uc")
	for size, want := range map[int]error{message.MaxMetaBytes: nil, message.MaxMetaBytes + 1: message.ErrTooLarge} {
		sender := &message.Sender{User: "u", Client: "c", Info: strings.Repeat("1", size-others)}
		m := &message.Meta{Sender: sender, Tags: map[string]string{"a": "b"}}
		if err := m.Check(); !errors.Is(err, want) {
			t.Errorf("Check() of %d bytes = %v, want %v", size, err, want)
		}
	}
}

func TestMarksGoOnACopyOfTheMeta(t *testing.T) {
	var none *message.Meta
	named := &message.Meta{Name: "n"}
	stream := &message.Meta{Stream: message.StreamMark{Kind: message.StreamNext}}
	for name, c := range map[string]struct{ got, want *message.Meta }{
		"no deadline":      {none.WithWakeMark(0), nil},
		"deadline":         {none.WithWakeMark(5), &message.Meta{Wake: message.WakesAlways, WakeAfter: 5}},
		"never wakes":      {named.WithWakeMark(message.NoWake), &message.Meta{Name: "n", Wake: message.WakesNever}},
		"stream":           {stream.WithWakeMark(5), stream},
		"high priority":    {named.WithHighPriority(), &message.Meta{Name: "n", IsHigh: true}},
		"trims":            {named.WithTrims(), &message.Meta{Name: "n", Trims: true}},
		"original remains": {named, &message.Meta{Name: "n"}},
	} {
		if !reflect.DeepEqual(c.got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, c.got, c.want)
		}
	}

	for meta, want := range map[*message.Meta]bool{nil: false, named: false, none.WithHighPriority(): true} {
		m := message.Message{Meta: meta}
		if got := m.IsHigh(); got != want {
			t.Errorf("IsHigh() with %+v = %t, want %t", meta, got, want)
		}
	}
}
