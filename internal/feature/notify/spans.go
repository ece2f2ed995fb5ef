package notify

import "gopush/internal/store"

// ItemsOf selects the items that record the wake-ups of key and their results.
func ItemsOf(key string) []store.Span {
	from, to := key+"\x00", key+"\x01"
	return []store.Span{
		{Set: SetOf("records", key), From: from, To: to},
		{Set: SetOf("results", key), From: from, To: to},
	}
}
