package streams_test

import (
	"testing"

	"gopush/internal/feature/streams"
)

func TestReadSmallReadsNoLargeChunk(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.create("source", plainStream(), nil)
	f.append("source", text("0123456789"), nil)
	tail := f.state("source", nil).Tail
	f.create("fork", forkOf("source", tail, 0), nil)
	for _, c := range []struct {
		name, key string
		offset    int64
		maxBytes  int
		want      error
	}{
		{"a small stream", "source", 0, 10, nil},
		{"a large stream", "source", 0, 9, streams.ErrMayBeLarge},
		{"the end of a large stream", "source", tail, 9, nil},
		{"inherited data", "fork", 0, 9, streams.ErrMayBeLarge},
	} {
		_, err := f.ReadSmall(f.ctx, c.key, c.offset, c.maxBytes)
		f.wantError(c.name, err, c.want)
	}
}
