package channel_test

import (
	"fmt"
	"testing"

	"gopush/internal/message"
	"gopush/internal/store/memory"
)

// Hub.Busiest finds the keys with frequent pushes among many keys that get only one push. The push
// rate that it reports for a key is in proportion to the key's number of pushes.
func TestBusiest(t *testing.T) {
	t.Parallel()
	h, _ := openHub(t, memory.New(memory.Config{}), 1, nil)
	push := func(key string) {
		if r := h.Publish(t.Context(), []message.Push{{Key: key, Payload: []byte("x")}}); r[0].Err != nil {
			t.Fatal(r[0].Err)
		}
	}
	const busy = 300
	for i := range 30_000 {
		push(fmt.Sprint("once-", i))
		push(fmt.Sprint("busy-", i%busy))
		push(fmt.Sprint("busiest-", i%10))
	}
	all := h.Busiest(busy)
	if len(all) != busy {
		t.Fatalf("found %d keys, want %d", len(all), busy)
	}
	found := 0
	for i, k := range all {
		if i < 10 && k.Key[:8] != "busiest-" {
			t.Errorf("rank %d is %v, want one of the 10 busiest keys", i, k)
		}
		if k.Key[:5] != "once-" {
			found++
		}
	}
	if found < busy*9/10 {
		t.Errorf("only %d of the first %d keys were pushed to more than once", found, busy)
	}
	if all[0].Rate <= 0 || all[0].Rate < 10*all[busy-1].Rate {
		t.Errorf("the first has %v pushes a second, the last %v: want more than 10 times as many", all[0], all[busy-1])
	}
}
