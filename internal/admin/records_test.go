package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/gateway"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
	"gopush/internal/store/memory"
)

func TestFewRecordsNeedFewOpenConnections(t *testing.T) {
	t.Parallel()
	const crowdSize, limit = 3000, 20
	for _, test := range []struct {
		name         string
		first        int // the index of the first connection whose record is wanted
		hasUsers     bool
		maxDescribed int
	}{
		{"on the first page", 0, false, limit},
		{"users who connected in one second with a crowd", crowdSize - limit, true, 2 * limit},
		{"anonymous clients who did so", crowdSize - limit, false, crowdSize},
	} {
		crowd := make([]gateway.Connection, crowdSize)
		for i := range crowd {
			c := &crowd[i]
			c.Number, c.Record.Connection = uint64(i+2), uint64(i+2)
			if test.hasUsers {
				c.Record.User = fmt.Sprint("u", i)
			}
		}
		described := 0
		find := func(_ context.Context, s gateway.Search) (found []gateway.Connection, _ error) {
			for i := 0; i < len(crowd) && len(found) < s.Limit; i++ {
				if c := &crowd[i]; c.Number > s.After.Number && (s.User == "" || s.User == c.Record.User) {
					found = append(found, *c)
				}
			}
			described += len(found)
			return found, nil
		}
		var wanted []records.Record
		for i := range limit {
			wanted = append(wanted, crowd[test.first+i].Record)
		}

		open, err := findOpenConnections(t.Context(), find, recordQuery{Key: "room", Limit: limit})
		if err == nil {
			err = open.readConnectionsOf(t.Context(), wanted)
		}
		if err != nil || described > test.maxDescribed {
			t.Errorf("%s: described %d connections, %v; want at most %d", test.name, described, err, test.maxDescribed)
		}
		for i := range wanted {
			if open.lacks(&wanted[i]) {
				t.Errorf("%s: the connection %d was not found", test.name, wanted[i].Connection)
			}
		}
	}
}

func TestWatchersDoNotDisplaceOpenConnections(t *testing.T) {
	t.Parallel()
	watcher := gateway.Connection{Number: 2}
	subscriber := gateway.Connection{Number: 3, Record: records.Record{Connection: 3}}
	find := func(_ context.Context, s gateway.Search) ([]gateway.Connection, error) {
		if s.After == watcher.Place {
			return []gateway.Connection{subscriber}, nil
		}
		return []gateway.Connection{watcher}, nil
	}
	open, err := findOpenConnections(t.Context(), find, recordQuery{Key: "room", Limit: 1})
	if err != nil || open.lacks(&subscriber.Record) {
		t.Errorf("found %v, %v; want the subscriber", open.byID, err)
	}
}

func TestConnectionsThatCannotBeOpenAreNotSearched(t *testing.T) {
	t.Parallel()
	for _, r := range []records.Record{
		{},
		{Connection: 1, Refused: 1},
		{Connection: 1, IsKeyUncertain: true},
		{Connection: 1, Ended: time.Now()},
		{Connection: 1, Ended: time.Now(), User: "ada"},
		{Connection: 1, KilledBefore: time.Now()},
	} {
		open := openConnections{find: func(context.Context, gateway.Search) ([]gateway.Connection, error) {
			return nil, errors.New("searched")
		}}
		if err := open.readConnectionsOf(t.Context(), []records.Record{r}); err != nil {
			t.Errorf("for the record %+v, got %v, want no search", r, err)
		}
	}
}

func TestFailedSearchOfOpenConnectionsIsNotRetried(t *testing.T) {
	t.Parallel()
	searches := 0
	find := func(context.Context, gateway.Search) ([]gateway.Connection, error) {
		searches++
		return nil, context.DeadlineExceeded
	}
	if _, err := findOpenConnections(t.Context(), find, recordQuery{Limit: 1}); !errors.Is(err, message.ErrUnavailable) || searches != 1 {
		t.Errorf("got %v after %d searches, want %v after one", err, searches, message.ErrUnavailable)
	}
}

func TestOnlyUnfinishedRecordsCountAsOpenInACrowdTooLargeToSearch(t *testing.T) {
	t.Parallel()
	messages := memory.New(memory.Config{})
	defer messages.Close()
	hub, err := channel.Open(t.Context(), channel.Config{Store: messages, Node: "n1", StoreTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	page := make([]gateway.Connection, gateway.MaxFound)
	endless := func(_ context.Context, s gateway.Search) ([]gateway.Connection, error) { return page[:s.Limit], nil }
	r := &connectionRecords{search: endless, hub: hub, store: records.Open(records.Config{Retention: time.Hour, MaxBytes: 1 << 20})}
	var running sync.WaitGroup
	running.Go(func() { r.store.Run(t.Context()) })
	t.Cleanup(running.Wait)

	const ended, unfinished = 1 << 39, 1<<39 + 1
	r.store.Begin(&records.Connection{ID: ended}, &records.Subscription{Key: "room"})
	r.store.End(ended, &records.End{Reason: "peer_closed"}, records.Position{Key: "room"})
	r.store.Begin(&records.Connection{ID: unfinished}, &records.Subscription{Key: "room"})

	answers, err := r.findLocal(t.Context(), recordQuery{Key: "room", Limit: 2})
	if err != nil {
		t.Fatal(err)
	}
	isOpen := map[uint64]bool{}
	for _, record := range answers[0].Records {
		isOpen[record.Connection] = record.Open
	}
	if want := map[uint64]bool{ended: false, unfinished: true}; !maps.Equal(isOpen, want) {
		t.Errorf("the connections that count as open are %v, want %v", isOpen, want)
	}
}
