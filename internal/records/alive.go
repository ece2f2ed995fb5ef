package records

import (
	"encoding/binary"
	"time"
)

// A node that is killed cannot record the end of its connections. So it periodically writes the
// current time to a file. After a restart, that time shows approximately when the connections
// ended.
const (
	aliveName  = "ALIVE" // the file, which holds a time in Unix ms
	aliveEvery = 10 * time.Second
	aliveFor   = 15 * time.Second // how long a node may outlive a note; allows for a late write
)

// noteAlive writes the current time to the file. If that fails, it removes the file, because the
// old time would be misleading.
func (f *files) noteAlive() {
	if err := f.create(f.path(aliveName), binary.BigEndian.AppendUint64(nil, uint64(f.cfg.Now().UnixMilli()))); err != nil {
		f.remove(aliveName)
	}
}

// lastAlive returns the time that noteAlive last wrote, or 0.
func (f *files) lastAlive() int64 {
	if b, err := readAll(f.in, f.path(aliveName)); err == nil && len(b) == 8 {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

// setGone estimates when the connection h ended, assuming that its node was killed. The entry e
// records the node's next start.
func (h *history) setGone(e *entry) {
	h.restarted = time.UnixMilli(e.at).UTC()
	h.GoneBy = h.restarted
	if until := e.alive + aliveFor.Milliseconds(); until > h.at {
		h.GoneBy = time.UnixMilli(min(until, e.at)).UTC()
		h.AliveAt = time.UnixMilli(max(e.alive, h.at+1)).UTC()
	}
}
