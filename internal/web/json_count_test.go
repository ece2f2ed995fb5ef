package web_test

import (
	"testing"

	"gopush/internal/web"
)

func TestElementsAreCountedOutsideRawMembers(t *testing.T) {
	t.Parallel()
	for text, count := range map[string]int{
		`[1]`:                           1,
		`[{},{},{}]`:                    3,
		`{"a":[{"b":[1,2],"c":[]},{}]}`: 4,
		`{"a":["[,\",]","\\",3]}`:       3,
		`[{"raw":[1,[2,3]],"a":[1,2]}]`: 3,
		`[{"RAW":{"a":[1,2,3]}},2]`:     2,
		`["raw",[1,2]]`:                 4,
		`{"a":"raw","b":[1,2]}`:         2,
		`]]}[1,2,"\`:                    3,
	} {
		if web.HasMoreElements([]byte(text), count, "raw") || !web.HasMoreElements([]byte(text), count-1, "raw") {
			t.Errorf("%s does not count as %d elements", text, count)
		}
	}
}
