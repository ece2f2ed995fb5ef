//go:build proof

package channel

// cachedChannels is small in the build for the reliability tests. Nodes then drop channels all the
// time and must load them again, even if few pushes get through.
const cachedChannels = 1
