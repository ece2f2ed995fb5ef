package admin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gopush/internal/feature/streams"
	"gopush/internal/web"
)

// describeStream returns the state of a key that is a stream, as a word and as a sentence.
func (e *explainer) describeStream(ctx context.Context, key string) (state, note string, err error) {
	s, err := e.cfg.Streams.State(ctx, key)
	switch {
	case errors.Is(err, streams.ErrNotFound), errors.Is(err, streams.ErrDeleted):
		return "gone", "This key is a stream that has expired or was deleted. Its data has not been removed yet.", nil
	case err != nil:
		return "", "", err
	}
	note = fmt.Sprintf("This key is a stream with %d bytes of %s.", s.Size, s.ContentType)
	if s.Origin.Key != "" && web.LimitOf(ctx).Covers(s.Origin.Key) {
		note += fmt.Sprintf(" It is a fork, and begins with further data of %q.", s.Origin.Key)
	}
	return s.Ending.String(), note + " " + describeEnding(&s), nil
}

func describeEnding(s *streams.State) string {
	switch s.Ending {
	case streams.Finished:
		return "Its writer has closed it."
	case streams.Stopped:
		return "A reader has stopped it."
	case streams.Abandoned:
		return fmt.Sprintf("It was closed as abandoned, because it got no append for %v.", s.WriterTimeout)
	case streams.Lost:
		return "It was closed, because the store may have lost some of its appends."
	}
	return fmt.Sprintf("It is open, and was last written at %s.", s.Written.UTC().Format(time.RFC3339))
}
