package admin

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store/memory"
)

func TestDescribingAKeyDoesNotCollectTheRatesOfOthers(t *testing.T) {
	db, now := memory.New(memory.Config{}), time.Now()
	t.Cleanup(func() { db.Close() })
	hub, err := channel.Open(t.Context(), channel.Config{Store: db, StoreTimeout: time.Minute, Now: func() time.Time { return now }})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { hub.Run(t.Context()) })
	t.Cleanup(running.Wait)
	for i := range 500 {
		pushes := []message.Push{{Key: "busy"}, {Key: fmt.Sprint(i)}}
		if err := hub.Publish(t.Context(), pushes)[0].Err; err != nil {
			t.Fatal(err)
		}
	}

	d, q := &keyDirectory{hub: hub}, nodeKeyQuery{Keys: []string{"busy"}}
	var activity []keyActivity
	allocations := testing.AllocsPerRun(10, func() { activity, _ = d.answerLocal(t.Context(), q) })
	if want := hub.Busiest(1)[0].Rate; len(activity) != 1 || activity[0].Pushes != want {
		t.Errorf("the activity is %v, want the rate %v", activity, want)
	}
	if allocations > 2 {
		t.Errorf("describing one key takes %v allocations, want at most 2", allocations)
	}
}
