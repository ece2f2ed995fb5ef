package measure

import "strconv"

// FilterCount is the number of different filters with the protocol Filters. The subscribers and the
// messages are assigned to that many groups in turn, and each subscriber filters for its group.
const FilterCount = 100

// groupOf returns the group of the message with the given sequence number.
func groupOf(seq int64) int { return int((seq - 1) % FilterCount) }

// inGroup returns how many of the first n subscribers or messages are in the group.
func inGroup(group int, n int64) int64 { return (n + FilterCount - 1 - int64(group)) / FilterCount }

// filterOption returns the member of a subscribe command that filters for the group.
func filterOption(group int) string {
	return `,"tf":{"key":"group","cmp":"eq","val":"` + strconv.Itoa(group) + `"}`
}

// tagParameter returns the query parameter that tags the push of a payload with its group.
func tagParameter(payload []byte) string {
	seq, _ := parseDigits(payload[1:][:seqDigits])
	return "&tag=group:" + strconv.Itoa(groupOf(seq))
}
