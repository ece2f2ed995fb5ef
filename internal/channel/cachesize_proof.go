//go:build proof

package channel

// cachedChannels is the number of unused channels that a bucket keeps in memory. It is small in the
// build for the reliability tests, so that nodes often drop channels and load them from the store
// again, even at a low push rate.
const cachedChannels = 1
