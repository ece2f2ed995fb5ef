//go:build !proof

package channel

// cachedChannels is the number of unused channels that a bucket keeps in memory. A cached channel
// remembers its key's last stored ID, so frequent pushes to a key do not each have to read that ID
// from the store.
const cachedChannels = 16
