package link

import (
	"errors"
	"testing"
)

// The texts are those that 0.13.0 sends and expects.
func TestRefusalCarriesTheStandingOfItsSender(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		self Hello
		text string
		want standing
	}{
		{Hello{Joined: true}, "no", ownsKeys},
		{Hello{}, "no (the node that refuses owns no keys)", ownsNoKeys},
		{Hello{Excluded: true}, "no (the node that refuses is kept out of the cluster)", isExcluded},
	} {
		ls := &Links{cfg: Config{Self: func() Hello { return row.self }}}
		if got := ls.refusalWithStanding(errSecret, "SECRET", "no").text; got != row.text {
			t.Errorf("the node %+v refuses with %q, want %q", row.self, got, row.text)
		}
		for _, code := range []string{"VERSION", "SECRET", "DIFFERS"} {
			got, ok := errors.AsType[*mismatchError](parseRefusal(code + " " + row.text))
			if !ok || got.peer != row.want {
				t.Errorf("parseRefusal(%s %s) = %#v, want the standing %d", code, row.text, got, row.want)
			}
		}
	}
}
