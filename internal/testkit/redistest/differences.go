package redistest

import (
	"slices"
	"strconv"
	"strings"
)

// difference is an intentional deviation of gopush from Redis 7.0. See docs/features/redis.md.
type difference struct {
	command   string // the name of the affected command; "" means all
	what, why string
	// undo returns the reply of gopush (got) as it would be without the difference. The argument
	// want is the reply of Redis.
	undo func(args []string, got, want reply) reply
}

// differences lists the deviations that appear in replies. Scripts avoid the following ones:
//
//   - Keys and channels share one namespace in gopush: a subscriber sees what XADD adds, and
//     SPUBLISH equals PUBLISH. Scripts use distinct names for keys, channels and shard channels.
//   - A connection gets the messages of each key in order, but there is no order across keys. See
//     sortDeliveries.
//   - A blocking read may return more than the message that woke it. A message that is trimmed as
//     it is added wakes no reader. See (*comparison).skipFilter.
//   - A blocking read of a group that is destroyed keeps waiting until a message is stored. See
//     (*comparison).skipFilter.
//   - PSUBSCRIBE may also deliver a message published just before it, and a client that
//     unsubscribes may miss such a message. See (*comparison).skipFilter.
//   - The last ID of a deleted key is kept for 30 days, so that no ID is assigned twice. See
//     (*comparison).keyName.
//   - A HELLO with an invalid option applies at most an earlier SETNAME, whereas Redis applies all
//     options before the invalid one.
//   - The first command of a connection must be one that exists. See dial.
//   - An explicit ID in XADD must have a sequence number of at most 9999, must be a multiple of 4
//     above 2^53, and must not be ahead of the clock.
var differences = []difference{
	{"", "keys are 1 to 255 bytes of UTF-8 without control characters", "all protocols share the same keys", func(_ []string, got, want reply) reply {
		if got.kind == '-' && strings.HasPrefix(got.text, "ERR bad key: ") {
			return want
		}
		return got
	}},
	{"xread", "XREAD takes +", "Redis 7.4 added it", func(args []string, got, want reply) reply {
		if slices.Contains(args, "+") && want.kind == '-' {
			return want
		}
		return got
	}},
	{"xinfo", "the lag of a group is the number of unread messages", "Redis reports no lag after a deletion, and counts trimmed messages", useReferenceField("lag", lessOrUnknown)},
	{"xinfo", "entries-read is known, and right for a group that has caught up", "Redis may lose the count after a deletion, and omits messages that were trimmed before delivery", useReferenceField("entries-read", moreOrUnknown)},
	{"xinfo", "max-deleted-entry-id is 0-0", "a node does not keep it", useReferenceField("max-deleted-entry-id", allowAny)},
}

// undoDifferences returns the reply of gopush (got) as it would be without the known differences
// from Redis.
func undoDifferences(args []string, got, want reply) reply {
	for _, d := range differences {
		if d.command == "" || strings.EqualFold(args[0], d.command) {
			got = d.undo(args, got, want)
		}
	}
	return got
}

func isUnknown(_, want reply) bool { return want.kind == '_' || want.null }

func allowAny(_, _ reply) bool { return true }

// lessOrUnknown reports whether the value from Redis (want) is null, or the value from gopush (got)
// is less than or equal to it.
func lessOrUnknown(got, want reply) bool {
	gotN, err1 := strconv.Atoi(got.text)
	wantN, err2 := strconv.Atoi(want.text)
	return isUnknown(got, want) || err1 == nil && err2 == nil && gotN <= wantN
}

// moreOrUnknown reports whether the value from Redis (want) is null, or the value from gopush (got)
// is greater than or equal to it.
func moreOrUnknown(got, want reply) bool { return isUnknown(got, want) || lessOrUnknown(want, got) }

// useReferenceField returns a function for the field difference.undo. That function finds each
// field with the given name in gopush's reply, at any depth, and replaces its value with the value
// from Redis. It does so only if the function "allowed" returns true for the values of the two
// servers.
func useReferenceField(name string, allowed func(got, want reply) bool) func([]string, reply, reply) reply {
	var walk func(got, want reply) reply
	walk = func(got, want reply) reply {
		if len(got.elems) != len(want.elems) {
			return got
		}
		got.elems = slices.Clone(got.elems)
		for i := range got.elems {
			if named := i%2 == 1 && want.elems[i-1].is(name) && got.elems[i-1].is(name); named && allowed(got.elems[i], want.elems[i]) {
				got.elems[i] = want.elems[i]
			} else {
				got.elems[i] = walk(got.elems[i], want.elems[i])
			}
		}
		return got
	}
	return func(_ []string, got, want reply) reply { return walk(got, want) }
}

// normalizationRules normalize the parts of replies that necessarily differ between two servers, or
// that Redis returns in no particular order.
var normalizationRules = []struct {
	command string // the leading words of the command
	why     string
	apply   func(r reply) reply
}{
	{"command", "the command tables differ", anyValue},
	{"client id", "counted by each server", anyValue},
	{"hello", "identifies the server", mapFields(map[string]func(reply) reply{"server": anyValue, "version": anyValue, "id": anyValue})},
	{"time", "the clock advances", mapElements(anyValue)},
	{"pubsub channels", "hash table order", sorted},
	{"pubsub shardchannels", "hash table order", sorted},
	{"xpending", "idle times", mapElements(mapElement(2, roundDuration))},
	{"xinfo stream", "only Redis has a radix tree", mapRecursively(mapFields(map[string]func(reply) reply{"radix-tree-keys": anyValue, "radix-tree-nodes": anyValue}))},
	{"xinfo stream", "timestamps", mapRecursively(roundTimestamp)},
	{"xinfo consumers", "idle times", mapElements(mapFields(map[string]func(reply) reply{"idle": roundDuration}))},
}

// normalize applies the rules for a command to a reply, unless that is an error.
func normalize(args []string, r reply) reply {
	if r.kind == '-' {
		return r
	}
	line := strings.ToLower(strings.Join(args, " ")) + " "
	for _, rule := range normalizationRules {
		if strings.HasPrefix(line, rule.command+" ") {
			r = rule.apply(r)
		}
	}
	return r
}

func anyValue(r reply) reply { return reply{kind: r.kind, null: r.null} }

// roundDuration rounds a time in milliseconds so coarsely that the speed of the machine does not
// affect it.
func roundDuration(r reply) reply {
	const step = 500_000
	if v, err := strconv.ParseInt(r.text, 10, 64); err == nil && r.kind == ':' {
		r.text = strconv.FormatInt((v+step/2)/step, 10)
	}
	return r
}

// roundTimestamp applies roundDuration to integers that are large enough to be a Unix time in
// milliseconds.
func roundTimestamp(r reply) reply {
	if v, err := strconv.ParseInt(r.text, 10, 64); err == nil && r.kind == ':' && v > 1_000_000_000_000 {
		return roundDuration(r)
	}
	return r
}

func sorted(r reply) reply {
	r.elems = slices.Clone(r.elems)
	slices.SortFunc(r.elems, func(a, b reply) int { return strings.Compare(a.text, b.text) })
	return r
}

// mapElements returns a function that applies f to each element of a reply.
func mapElements(f func(reply) reply) func(reply) reply {
	return func(r reply) reply {
		r.elems = slices.Clone(r.elems)
		for i := range r.elems {
			r.elems[i] = f(r.elems[i])
		}
		return r
	}
}

// mapElement returns a function that applies f to the element of a reply at index n.
func mapElement(n int, f func(reply) reply) func(reply) reply {
	return func(r reply) reply {
		if n < len(r.elems) {
			r.elems = slices.Clone(r.elems)
			r.elems[n] = f(r.elems[n])
		}
		return r
	}
}

// mapFields returns a function that transforms the fields of a reply, each with the function that
// is given for the field's name. The reply is a map, or an array of alternating names and values.
func mapFields(of map[string]func(reply) reply) func(reply) reply {
	return func(r reply) reply {
		r.elems = slices.Clone(r.elems)
		for i := 0; i+1 < len(r.elems); i += 2 {
			if f := of[r.elems[i].text]; f != nil {
				r.elems[i+1] = f(r.elems[i+1])
			}
		}
		return r
	}
}

// mapRecursively returns a function that applies f to a reply and, recursively, to all its
// elements.
func mapRecursively(f func(reply) reply) func(reply) reply {
	var apply func(reply) reply
	apply = func(r reply) reply { return mapElements(apply)(f(r)) }
	return apply
}
