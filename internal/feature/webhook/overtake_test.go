package webhook

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/message"
	"gopush/internal/store"
)

// addEvent stores an event of a key.
func (r *rig) addEvent(kind, key, priority string) *message.Message {
	m := message.Message{Key: events.Key, ID: message.NextID(time.Now(), r.last), Prev: r.last, Expires: time.Now().Add(time.Hour)}
	m.Payload = fmt.Appendf(nil, `{"id":"%d","type":%q,"key":%q,"priority":%q}`, m.ID, kind, key, priority)
	if err := r.store.Append(r.t.Context(), []store.Entry{{Message: m}})[0]; err != nil {
		r.t.Fatal(err)
	}
	r.last = m.ID
	return &m
}

// addCampaign stores events for one full request, and returns their types.
func (r *rig) addCampaign(priority string) (types string) {
	for i := range maxBatchEvents {
		r.addEvent("sale", fmt.Sprint(i), priority)
	}
	return strings.TrimSpace(strings.Repeat("sale ", maxBatchEvents))
}

func TestUrgentEventsOvertakeOnceAndKeepTheOrderOfTheirKeys(t *testing.T) {
	withRig(t, func(r *rig) {
		campaign := r.addCampaign("low")
		earlier := r.addEvent("earlier", "ada", "low")
		r.add("online")
		code := r.addEvent("code", "ada", "high")
		later := r.addEvent("later", "ada", "low")
		r.add("offline")
		r.expect("earlier code", 200, nil)
		r.expect("online offline", 200, nil)
		if p, err := r.sender.Progress(r.t.Context()); err != nil || p.IsWaiting(earlier) || p.IsWaiting(code) || !p.IsWaiting(later) {
			r.t.Errorf("the progress is %+v, %v; want only the later event of the key to wait", p, err)
		}
		next := New(r.sender.cfg)
		if b, err := next.readBatch(r.t.Context(), earlier.Prev); err != nil || len(b.events) != 1 {
			r.t.Errorf("the next leader would send %v (%v), want only the later event", b, err)
		}
		r.delete(code.ID) // The backend has this event, so it has missed nothing.
		r.expect(campaign, 200, nil)
		r.expect("later", 200, nil)
	})
}

func TestHighEventOvertakesOrdinaryOnes(t *testing.T) {
	withRig(t, func(r *rig) {
		ordinary := r.addCampaign("")
		r.add("online")
		r.addEvent("code", "ada", "high")
		r.expect("code", 200, nil)
		r.expect(ordinary, 200, nil)
		r.expect("online", 200, nil)
	})
}

func TestRefusedOvertakerIsSentInItsTurn(t *testing.T) {
	withRig(t, func(r *rig) {
		campaign := r.addCampaign("low")
		r.addEvent("code", "ada", "high")
		r.expect("code", 500, nil)
		r.expect(campaign, 200, nil)
		r.expect("code", 200, nil)
	})
}

func TestDeletedEventIsNotSentAhead(t *testing.T) {
	withRig(t, func(r *rig) {
		campaign := r.addCampaign("low")
		deleted := r.addEvent("deleted", "ben", "")
		r.addEvent("code", "ada", "high")
		time.Sleep(2 * pollInterval) // The sender has looked ahead, and waits for its first answer.
		r.delete(deleted.ID)
		r.expect("code", 200, nil)
		r.expect(campaign, 200, nil)
		r.expect("events.lost", 200, nil)
	})
}
