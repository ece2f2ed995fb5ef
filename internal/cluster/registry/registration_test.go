package registry

import (
	"strings"
	"testing"
)

func TestRequestIsPendingUntilItIsDone(t *testing.T) {
	t.Parallel()
	for steps, want := range map[string]Action{
		"":                        None,
		"remove":                  None,
		"add":                     Add,
		"add apply":               Add,
		"add apply apply":         Add,
		"add remove":              Remove,
		"add remove apply":        None,
		"add remove apply remove": Remove,
		"add remove apply add":    Add,
	} {
		var c Registration
		actions := map[string]func(){
			"add":    func() { c.add([]byte("record")) },
			"remove": func() { c.remove() },
			"apply":  func() { c.MarkApplied(c.Pending()) },
		}
		for step := range strings.FieldsSeq(steps) {
			actions[step]()
		}
		if got := c.Pending().Action; got != want {
			t.Errorf("after %q, the pending action is %d, want %d", steps, got, want)
		}
	}
}
