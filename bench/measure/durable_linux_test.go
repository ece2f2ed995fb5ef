package measure

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

func TestChunksAreFoundInAnyFramingAndChecked(t *testing.T) {
	t.Parallel()
	first, second := newChunk(7, 1, 100), newChunk(7, 2, 200)
	var got []receivedMessage
	err := visitChunks(fmt.Appendf(nil, "data:[%s, %s]", first, second), 7, func(m receivedMessage) { got = append(got, m) })
	if want := []receivedMessage{{seq: 1, key: 7, sent: 100}, {seq: 2, key: 7, sent: 200}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("visitChunks found %v and returned %v, want %v", got, err, want)
	}
	damaged, foreign := first, newChunk(8, 1, 100)
	damaged[20] = 'x'
	for _, text := range [][]byte{first[:chunkSize-1], damaged[:], foreign[:]} {
		if err := visitChunks(text, 7, func(receivedMessage) {}); !errors.Is(err, errMessage) {
			t.Errorf("visitChunks(%q) returned %v, want %v", text, err, errMessage)
		}
	}
}
