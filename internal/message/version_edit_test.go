package message_test

import (
	"reflect"
	"testing"
	"time"

	"gopush/internal/message"
)

func TestNameOrFirstIDMakesAVersion(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		meta              *message.Meta
		isVersion, isEdit bool
		name              string
		firstID           int64
	}{
		{nil, false, false, "", 8},
		{&message.Meta{}, false, false, "", 8},
		{&message.Meta{Name: "n"}, true, false, "n", 8},
		{&message.Meta{First: 4}, true, true, "", 4},
	} {
		m := message.Message{ID: 8, Meta: c.meta}
		if got := message.HasVersions([]message.Push{{}, {Meta: c.meta}}); got != c.isVersion {
			t.Errorf("HasVersions() with %+v = %t, want %t", c.meta, got, c.isVersion)
		}
		if got := c.meta.IsEdit(); got != c.isEdit {
			t.Errorf("IsEdit() of %+v = %t, want %t", c.meta, got, c.isEdit)
		}
		if got := m.Name(); got != c.name {
			t.Errorf("Name() with %+v = %q, want %q", c.meta, got, c.name)
		}
		if got := m.FirstID(); got != c.firstID {
			t.Errorf("FirstID() with %+v = %d, want %d", c.meta, got, c.firstID)
		}
	}
}

func TestEditKeepsTheCurrentTagsUnlessItHasItsOwn(t *testing.T) {
	t.Parallel()
	old, other := map[string]string{"a": "old"}, map[string]string{"a": "other"}
	current := &message.Message{ID: 8, Expires: time.UnixMilli(99), Meta: &message.Meta{First: 4, Name: "n", Tags: old, Phone: "old"}}
	inheriting := &message.Meta{First: 4, Name: "n", Expires: 99, Tags: old, KeepsTags: true}
	for _, c := range []struct{ pushed, want *message.Meta }{
		{&message.Meta{}, inheriting},
		{&message.Meta{Tags: other, KeepsTags: true}, inheriting}, // built from an earlier version
		{&message.Meta{Tags: other}, &message.Meta{First: 4, Name: "n", Expires: 99, Tags: other}},
	} {
		p := message.Push{Meta: c.pushed}
		if got := p.AsEditOf(current).Meta; !reflect.DeepEqual(got, c.want) {
			t.Errorf("AsEditOf() with %+v has %+v, want %+v", c.pushed, got, c.want)
		}
	}
}

func TestEditFitsOnlyAVersionFromWhichItCouldBeBuilt(t *testing.T) {
	t.Parallel()
	tags := map[string]string{"a": "b"}
	tagged := &message.Message{ID: 8, Meta: &message.Meta{First: 4, Tags: tags}}
	for _, c := range []struct {
		name            string
		current         *message.Message
		keepsTags, want bool
	}{
		{"deleted", nil, false, false},
		{"another message", &message.Message{ID: 8}, false, false},
		{"replaced tags", &message.Message{ID: 4}, false, true},
		{"inherited tags that have changed", &message.Message{ID: 4}, true, false},
		{"inherited tags", tagged, true, true},
	} {
		edit := &message.Meta{First: 4, Tags: tags, KeepsTags: c.keepsTags}
		if got := edit.FitsEdited(c.current); got != c.want {
			t.Errorf("%s: FitsEdited() = %t, want %t", c.name, got, c.want)
		}
	}
}
