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

// CheckWasOpen returns an error if the node that has used the store last had auth = token. A node
// calls it if it has no setting auth, and would therefore serve all data without tokens. After an
// error, that node has probably been started without its configuration.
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

// Peek returns the saved settings of a store that this process has not opened. It returns the zero
// value if there are none, or if they are invalid. The function peek returns the items of a set, and
// any error is that function's.
func Peek(peek func(set string) ([]store.Item, error)) (last Settings, err error) {
	items, err := peek(readersSet)
	if len(items) == 0 || json.Unmarshal(items[0].Value, &last) != nil {
		return Settings{}, err
	}
	return last, nil
}
