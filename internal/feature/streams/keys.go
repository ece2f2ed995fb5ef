package streams

import (
	"context"
	"errors"

	"gopush/internal/message"
)

// Keys describes and deletes keys of any kind. *channel.Hub implements it and documents the
// methods.
type Keys interface {
	Infos(ctx context.Context, keys []string) ([]message.KeyInfo, error)
	Delete(ctx context.Context, key string, ids ...int64) (int, error)
	DeleteKeys(ctx context.Context, keys []string) (existed int, err error)
}

// DeleteMessages is like keys.Delete without IDs, but deletes a stream as Delete does, so that its
// live reads end and its forks keep their data.
func (s *Service) DeleteMessages(ctx context.Context, keys Keys, key string) (deleted int, err error) {
	streams, others, err := s.deleteStreams(ctx, keys, []string{key})
	switch {
	case len(streams) > 0:
		return streams[0].Stored, err
	case len(others) > 0:
		return keys.Delete(ctx, key)
	}
	return 0, err
}

// DeleteKeys is like keys.DeleteKeys, but treats streams as DeleteMessages does.
func (s *Service) DeleteKeys(ctx context.Context, keys Keys, names []string) (existed int, err error) {
	streams, others, err := s.deleteStreams(ctx, keys, names)
	if len(others) > 0 {
		existed, err = keys.DeleteKeys(ctx, others)
	}
	return existed + len(streams), err
}

// deleteStreams deletes the streams among the named keys, and describes them. It also returns the
// keys that the caller must delete. After an error there are none.
func (s *Service) deleteStreams(ctx context.Context, keys Keys, names []string) (deleted []message.KeyInfo, others []string, err error) {
	infos, err := keys.Infos(ctx, names)
	if err != nil {
		return nil, nil, err
	}
	for i, key := range names {
		err := ErrNotFound
		if infos[i].IsStream {
			err = s.Delete(ctx, key)
		}
		switch {
		case err == nil:
			deleted = append(deleted, infos[i])
		case errors.Is(err, ErrDeleted):
		case isNotFound(err):
			others = append(others, key)
		default:
			return deleted, nil, err
		}
	}
	return deleted, others, nil
}
