package readers

import (
	"context"
	"encoding/json"

	"gopush/internal/store"
)

// errNeededTokens matches store.ErrIncompatible, because neither waiting nor a restart helps.
type errNeededTokens struct{}

func (errNeededTokens) Error() string {
	return `its data was last served with auth = "token", but this node has no setting auth, so every client could read that data; ` +
		`start the node with its configuration (--config FILE), or set auth = "none" to serve the data without tokens`
}

func (errNeededTokens) Is(target error) bool { return target == store.ErrIncompatible }

// CheckWasOpen returns an error if the last node of the store has required tokens. It is for a node
// that needs none only by default, and has probably been started without its configuration.
func CheckWasOpen(ctx context.Context, items store.Items) error {
	last, _, err := newSavedSettings(items).load(ctx)
	if err == nil && last.NeedsToken {
		return errNeededTokens{}
	}
	return err
}

// PredictWasOpen is like CheckWasOpen for a store that no node has opened. The function peek
// returns the items of a set.
func PredictWasOpen(peek func(set string) ([]store.Item, error)) error {
	items, err := peek(readersSet)
	var last Settings
	if len(items) > 0 && json.Unmarshal(items[0].Value, &last) == nil && last.NeedsToken {
		return errNeededTokens{}
	}
	return err
}
