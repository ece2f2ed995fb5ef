package centrifuge

import (
	"hash/maphash"
	"sync"

	"gopush/internal/message"
	"gopush/internal/wire/fossil"
)

// patchCache holds the recent patches, so that each is computed once for all event loops and
// transports, and for all clients that recover the same messages. It is safe for concurrent use.
type patchCache struct {
	seed maphash.Seed

	mu sync.Mutex
	// When the recent patches exceed maxRecentBytes, they replace the older ones.
	recent, older map[patchKey]*cachedPatch
	recentBytes   int
}

// patchKey names a patch by the contents of its messages. Their IDs would not do, because a deleted
// key may get the same IDs again.
type patchKey struct {
	base, target         uint64 // hashes of the payloads, with a secret seed
	baseForm, targetForm message.Form
	isText               bool
}

type cachedPatch struct {
	once  sync.Once
	bytes []byte // nil if a patch is not shorter than its target
}

const (
	maxRecentBytes    = 2 << 20
	sizeOfCachedPatch = 128 // the approximate size of an entry without its bytes
)

func newPatchCache() *patchCache { return &patchCache{seed: maphash.MakeSeed()} }

// get returns the patch that turns the content of base into that of m, or nil if it would not be
// shorter than that content. The caller must not change the patch.
func (pc *patchCache) get(f format, base, m *message.Message) []byte {
	key := patchKey{maphash.Bytes(pc.seed, base.Payload), maphash.Bytes(pc.seed, m.Payload), base.Form, m.Form, !f.isProtobuf()}
	patch := pc.find(key)
	patch.once.Do(func() {
		isFromClient := m.Meta != nil && m.Meta.Sender != nil
		patch.bytes = fossil.Patch(f.content(base), f.content(m), fossil.Options{Text: key.isText, Untrusted: isFromClient})
		pc.mu.Lock()
		defer pc.mu.Unlock()
		pc.recentBytes += sizeOfCachedPatch + cap(patch.bytes)
	})
	return patch.bytes
}

// find returns the entry for key, and adds an empty one if there is none.
func (pc *patchCache) find(key patchKey) *cachedPatch {
	pc.mu.Lock()
	defer pc.mu.Unlock()
	if patch := pc.recent[key]; patch != nil {
		return patch
	}
	if patch := pc.older[key]; patch != nil {
		return patch
	}
	if pc.recent == nil || pc.recentBytes > maxRecentBytes {
		pc.recent, pc.older, pc.recentBytes = make(map[patchKey]*cachedPatch), pc.recent, 0
	}
	patch := new(cachedPatch)
	pc.recent[key] = patch
	return patch
}
