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
	if err != nil {
		return err
	}
	return last.CheckOpen()
}

// CheckOpen returns the error of CheckWasOpen for a store whose last node had the settings s.
func (s Settings) CheckOpen() error {
	if s.NeedsToken {
		return errNeededTokens{}
	}
	return nil
}

// Peek returns the settings of the last node of a store that this process has not opened, or the
// zero value. The function peek returns the items of a set.
func Peek(peek func(set string) ([]store.Item, error)) (last Settings, err error) {
	items, err := peek(readersSet)
	if len(items) == 0 || json.Unmarshal(items[0].Value, &last) != nil {
		return Settings{}, err
	}
	return last, nil
}
