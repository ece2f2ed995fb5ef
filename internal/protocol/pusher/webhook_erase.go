package pusher

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"gopush/internal/store"
)

// Erase deletes the client events of a user that wait for the webhook. The user's connections must
// be closed already. Joins and leaves stay, because the backend needs them to know the members.
func (w *Webhooks) Erase(ctx context.Context, user string) error {
	appID, id := splitUser(user)
	if w.cfg.Apps().ByID(appID) == nil {
		return nil
	}
	// Nodes of version 0.4.0 do not know this question, so missing answers are ignored. The erasure
	// has already noted the nodes that cannot be reached.
	if _, _, err := w.flushAll.Ask(ctx, "", struct{}{}); err != nil {
		return err
	}
	for from := ""; ; {
		items, err := w.queue.list(ctx, appID, from, "")
		if err != nil || len(items) == 0 {
			return err
		}
		from = store.NameAfter(items[len(items)-1].Name)
		items = slices.DeleteFunc(items, func(it store.Item) bool {
			e := parseEvent(it)
			return e.Name != clientEvent || e.UserID != id && !strings.HasSuffix(it.Name, senderSuffix(user))
		})
		if err := w.queue.delete(ctx, items); err != nil {
			return err
		}
	}
}

// senderSuffix returns the end of the names of the items that a signed-in user has caused. The
// event itself names its sender only in a presence channel.
func senderSuffix(user string) string { return fmt.Sprintf(" %q", user) }

// parseEvent returns the event in an item of a queue.
func parseEvent(it store.Item) (e webhookEvent) {
	_ = json.Unmarshal(it.Value, &e) // Only newItem writes these items.
	return e
}
