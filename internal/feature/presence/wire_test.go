package presence

import (
	"strings"
	"testing"

	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/testkit/vary"
)

func FuzzApplyAnswer(f *testing.F) {
	c := encodeChange("k", gateway.Notice{Member: message.Sender{User: "ann", Client: "1"}})
	f.Add(1, strings.Join([]string{c.member, c.event, c.member}, "\n"))
	f.Add(-1, "\n")
	vary.Fuzz(f, 4000, func(t *testing.T, size int, lines string) {
		u, err := decodeUpdate([][]byte{[]byte("k")}, syncHeader{Missed: true, Sizes: []int{size}}, strings.Split(lines, "\n"))
		if err != nil {
			return
		}
		var ms mirrors
		m := ms.add()
		ms.setListening("k", true)
		ms.apply(m, u)
		if count, leaves := ms.count(), ms.remove(m); len(leaves["k"]) != count || ms.count() != 0 {
			t.Errorf("a mirror with %d members caused %d leaves, and %d members remain", count, len(leaves["k"]), ms.count())
		}
	})
}

func TestPageNamesTheNodesThatDidNotAnswer(t *testing.T) {
	t.Parallel()
	const want = `{"clients":[],"num_clients":0,"num_users":0,"missing":["n2"]}`
	if got, err := (pageResponse{Missing: []string{"n2"}}).MarshalJSON(); string(got) != want || err != nil {
		t.Errorf("the page is %s, %v; want %s", got, err, want)
	}
}
