package message_test

import (
	"errors"
	"strings"
	"testing"

	"gopush/internal/message"
)

func TestNamesAreShortPrintableUTF8(t *testing.T) {
	t.Parallel()
	checkKey := func(key string) error { return message.CheckKey(key, 20) }
	for _, kind := range []struct {
		check         func(string) error
		err           error
		maxBytes      int
		allowsControl bool
	}{
		{checkKey, message.ErrKey, 20, false},
		{message.CheckDevice, message.ErrDevice, message.MaxDeviceBytes, false},
		{message.CheckName, message.ErrVersion, message.MaxNameBytes, false},
		{message.CheckUser, message.ErrUser, message.MaxUserBytes, true},
	} {
		longest := strings.Repeat("a", kind.maxBytes)
		for name, isValid := range map[string]bool{
			"房间 1": true, longest: true, longest + "a": false, "": false, "a\xff": false,
			"a\n": kind.allowsControl, "a\u0085": kind.allowsControl,
		} {
			want := kind.err
			if isValid {
				want = nil
			}
			if err := kind.check(name); !errors.Is(err, want) {
				t.Errorf("the check for %q of %.30q = %v, want %v", kind.err, name, err, want)
			}
		}
	}
}

func TestIdentityIsFoundByItsNameAlone(t *testing.T) {
	t.Parallel()
	for info, want := range map[string]bool{
		`{"name":"Ada Lovelace"}`:      true,
		`{"name":"Ada \u004covelace"}`: true,
		`{"name":"Ada","bio":"love"}`:  false,
		`{"name":"Love","name":1}`:     false,
		`"love"`:                       false,
		``:                             false,
	} {
		if got := (message.Identity{Info: info}).NameContains("LOVE"); got != want {
			t.Errorf("NameContains() of %s = %t, want %t", info, got, want)
		}
	}
}

// A search visits every connection.
func TestSearchForNameParsesOnlyCandidates(t *testing.T) {
	other, anonymous := message.Identity{Info: `{"name":"ada"}`}, message.Identity{}
	allocations := testing.AllocsPerRun(10, func() {
		other.NameContains("bob")
		anonymous.Name()
	})
	if allocations != 0 {
		t.Errorf("got %v allocations, want none", allocations)
	}
}
