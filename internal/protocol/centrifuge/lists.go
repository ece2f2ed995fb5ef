package centrifuge

import (
	"hash/crc32"
	"slices"

	"gopush/internal/gateway"
)

// maxLoadedKeys limits the memory of a loadedKeys.
const maxLoadedKeys = 1024

// loadedKeys is the set of keys whose history or inbox a client has loaded. It holds checksums,
// because a false match only causes a needless notice. A full set matches every key.
type loadedKeys []uint32

func (c *client) hasLoaded(key string) bool {
	if c.extras == nil {
		return false
	}
	loaded := c.extras.loaded
	return len(loaded) == maxLoadedKeys || slices.Contains(loaded, crc32.ChecksumIEEE([]byte(key)))
}

// noteLoaded records that the client loads stored messages of key.
func (c *client) noteLoaded(key string) {
	if !c.countsInbox || c.hasLoaded(key) {
		return
	}
	if c.extras == nil {
		c.extras = new(extras)
	}
	c.extras.loaded = append(c.extras.loaded, crc32.ChecksumIEEE([]byte(key)))
}

// ListedKeys implements gateway.DeletionNotifying. For a client of the JavaScript package, it omits
// the keys whose history or inbox the client has not loaded. On a notice, the client would discard
// the latest message of such a key, and could not load it again.
func (*Protocol) ListedKeys(s gateway.Session) []string {
	c := s.State().(*client)
	if !c.wantsDeletions {
		return nil
	}
	return slices.DeleteFunc(s.Names(gateway.Live), func(key string) bool {
		return c.countsInbox && !c.hasLoaded(key)
	})
}
