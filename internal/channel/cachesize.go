//go:build !proof

package channel

// cachedChannels is the number of unused channels that a bucket keeps together with their last
// stored ID, so that the store is not asked again for a key that is pushed to all the time.
const cachedChannels = 16
