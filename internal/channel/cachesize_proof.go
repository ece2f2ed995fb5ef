//go:build proof

package channel

// cachedChannels is small in a build for the reliability tests, so that nodes forget and claim keys
// all the time, even if few pushes get through.
const cachedChannels = 1
