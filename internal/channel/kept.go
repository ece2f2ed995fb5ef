//go:build !proof

package channel

// keptChannels is the number of unused channels that a bucket keeps together with their last stored
// ID, so that the store is not asked again for a key that is pushed to all the time.
const keptChannels = 16
