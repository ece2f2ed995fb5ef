package keeper

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/message"
	"gopush/internal/store"
)

// event is a stored event, with its JSON members. The manual describes them.
type event struct {
	id      int64 // the ID of its message in events.Key
	members map[string]json.RawMessage
}

// parseEvent returns the event in m. It has no members if m is not a JSON object.
func parseEvent(m *message.Message) event {
	e := event{id: m.ID}
	_ = json.Unmarshal(m.Payload, &e.members)
	return e
}

// text returns a member that is a string, or "".
func (e event) text(name string) (value string) {
	_ = json.Unmarshal(e.members[name], &value)
	return value
}

// messageID returns a member that is a message ID, or 0.
func (e event) messageID(name string) int64 {
	id, _ := message.ParseID(e.text(name))
	return id
}

// hasText reports whether e is a wake-up with content from its message.
func (e event) hasText() bool {
	return e.members["msg"] != nil || e.members["preview"] != nil || e.members["tags"] != nil || e.members["sender"] != nil
}

func (e event) dropText() {
	for _, name := range []string{"msg", "preview", "tags", "sender", "version"} {
		delete(e.members, name)
	}
}

// textID returns the ID of the stored message whose text is contained in e.
func (e event) textID() int64 { return cmp.Or(e.messageID("version"), e.messageID("message")) }

// setText makes e describe m, which is a later version of its message. Call dropText first.
func (e event) setText(m *message.Message) {
	shown := max(e.messageID("message"), m.FirstID())
	text, _ := json.Marshal(struct { // Such a value can always be encoded and decoded.
		Message string `json:"message"`
		Last    string `json:"last"`
		events.Details
	}{message.FormatID(shown), message.FormatID(max(shown, e.messageID("last"))), events.Describe(m)})
	_ = json.Unmarshal(text, &e.members)
}

// toCopy converts e to an event that can be stored again. The copy keeps the ID, so that a backend
// that has got the original ignores it.
func (e event) toCopy() events.Event {
	e.members = maps.Clone(e.members)
	at, _ := time.Parse(time.RFC3339, e.text("time"))
	c := events.Event{ID: e.text("id"), IdemKey: events.NewID("copy", message.FormatID(e.id)), Type: e.text("type"), Time: at, Fields: e.members}
	for _, name := range []string{"id", "type", "time"} {
		delete(e.members, name)
	}
	return c
}

// withdrawal collects events that must leave the key. No store can change a message, so a wake-up
// that is still needed in part is stored again without the rest.
type withdrawal struct {
	ids    []int64
	copies []event
	moved  []store.Item // see events.MovedItem
}

// withdraw adds e to w. If isNeeded is true and a reader may not have got e, the present members of
// e are stored again.
func (r *round) withdraw(w *withdrawal, e event, isNeeded bool) {
	w.ids = append(w.ids, e.id)
	if isNeeded && e.id > r.readers.done {
		w.copies = append(w.copies, e)
	}
}

// apply stores the copies of w, and then deletes its events. It is safe to repeat.
func (r *round) apply(ctx context.Context, w *withdrawal) error {
	if len(w.ids) == 0 { // Delete without IDs would delete all events.
		return nil
	}
	if err := r.storeCopies(ctx, w.copies); err != nil {
		return err
	}
	if len(w.moved) > 0 {
		_ = r.cfg.Store.PutItems(ctx, w.moved) // A failure only causes a needless events.lost.
	}
	if _, err := r.cfg.Store.Delete(ctx, events.Key, w.ids...); err != nil {
		return fmt.Errorf("delete events: %w", err)
	}
	return nil
}
