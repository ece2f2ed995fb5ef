package streams_test

import (
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"gopush/internal/feature/streams"
	"gopush/internal/store"
	"gopush/internal/store/pebble"
)

func TestScannerReturnsTheSamePagesAsRange(t *testing.T) {
	t.Parallel()
	disk, err := pebble.Open(pebble.Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { disk.Close() })
	// The fixture's store hides ScanStream, so its service uses Range.
	f := (&fixture{t: t, ctx: t.Context(), ahead: new(atomic.Int64), store: &lossyStore{Backend: disk}}).start()
	var _ store.StreamScanner = disk
	scanning := f.newService(disk)

	f.create("source", plainStream(), nil)
	offsets := []int64{0, streams.AtTail}
	for i := range 12 {
		tail := f.append("source", text(strings.Repeat(string(rune('a'+i)), 1+i*20)), nil).Tail
		offsets = append(offsets, tail, tail+1)
	}
	f.create("fork", forkOf("source", offsets[10], 0), nil)
	f.append("fork", numbered("own", "producer", 0, 0), nil)
	for _, key := range []string{"source", "fork"} {
		for _, offset := range offsets {
			for _, maxBytes := range []int{1, 300, 1000, 1 << 20} {
				want, wantErr := f.Read(f.ctx, key, offset, maxBytes)
				got, err := scanning.Read(f.ctx, key, offset, maxBytes)
				if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(err, wantErr) {
					t.Fatalf("Read(%q, %d, %d) = %+v, %v; want %+v, %v", key, offset, maxBytes, got, err, want, wantErr)
				}
			}
		}
	}
}
