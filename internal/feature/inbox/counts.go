package inbox

import (
	"context"
	"errors"
	"fmt"

	"gopush/internal/access/auth"
	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

const (
	// maxCountedKeys is the maximum number of keys in a request for unread counts.
	maxCountedKeys = 100
	// concurrentCounts is how many keys of one request are counted at the same time.
	concurrentCounts = 8
)

var errAbandoned = fmt.Errorf("%w: the request has timed out, or its client has left", message.ErrUnavailable)

// CountsRequest is a request for the unread counts of several keys, in the JSON of all protocols.
type CountsRequest struct {
	Keys []string `json:"keys"`
}

// Check returns an error unless r has between 1 and maxCountedKeys valid keys. For an invalid key,
// the error wraps message.ErrKey.
func (r *CountsRequest) Check(maxKeyBytes int) error {
	switch count := len(r.Keys); {
	case count == 0:
		return errors.New(`the request must list the keys, as in {"keys":["a","b"]}`)
	case count > maxCountedKeys:
		return fmt.Errorf("the request lists %d keys, and the limit is %d", count, maxCountedKeys)
	}
	for i, key := range r.Keys {
		if err := message.CheckKey(key, maxKeyBytes); err != nil {
			return fmt.Errorf("keys[%d]: %w", i, err)
		}
	}
	return nil
}

// Counts is the answer to a CountsRequest, in the JSON of all protocols.
type Counts struct {
	Counts []countJSON `json:"counts"`
}

// countJSON describes one key. It has either a status or an error.
type countJSON struct {
	Key string `json:"key"`
	*statusJSON
	Error *refusalJSON `json:"error,omitempty"`
}

type refusalJSON struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

// HolderFunc returns a caller's grant for key, and the holder of the read marker. It may block,
// and is called concurrently. If the caller may not ask about that key, the error must match
// message.ErrToken, message.ErrUnknownKey or message.ErrAnonymous.
type HolderFunc func(key string) (grant.Grant, message.Holder, error)

// Count returns the read marker and the unread count in each of the keys, in order. It creates no
// position. A key that the caller may not ask about gets an error in the result. Any other failure
// fails the whole call, so that a client never mistakes an outage for an empty inbox.
func (s *Service) Count(ctx context.Context, keys []string, holderOf HolderFunc) (Counts, error) {
	counts := make([]countJSON, len(keys))
	err := parallel.Each(len(keys), concurrentCounts, func(i int) error {
		count := &counts[i]
		count.Key = keys[i]
		g, holder, err := holderOf(count.Key)
		count.Error = describeRefusal(err)
		if count.Error != nil {
			return nil
		} else if err != nil {
			return err
		}
		release, err := s.reserve(ctx, count.Key, holder, countBytes)
		if err != nil {
			return err
		}
		defer release()
		if message.CallerOf(ctx).HasLeft() {
			return errAbandoned
		}
		receipt, err := s.status(ctx, g, holder, shortCount)
		count.statusJSON = new(receipt.status())
		return err
	})
	return Counts{counts}, err
}

// describeRefusal returns nil unless err is one of the refusals of a HolderFunc.
func describeRefusal(err error) *refusalJSON {
	switch {
	// The client needs a new token for all keys, so the whole request fails.
	case errors.Is(err, auth.ErrExpired), errors.Is(err, auth.ErrRevoked):
		return nil
	case errors.Is(err, message.ErrAnonymous):
		return &refusalJSON{"anonymous", message.ErrAnonymous.Error()}
	// An unknown key gets the same answer, so as not to reveal which keys have tokens.
	case errors.Is(err, message.ErrToken), errors.Is(err, message.ErrUnknownKey):
		return &refusalJSON{"token", "the client may not subscribe to this key"}
	}
	return nil
}
