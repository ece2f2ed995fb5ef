package positions

import "gopush/internal/store"

// ItemsOf selects the items that hold the positions and the marks in key.
func ItemsOf(key string) []store.Span {
	return []store.Span{{Set: keySet(key)}, {Set: markSet(key)}}
}
