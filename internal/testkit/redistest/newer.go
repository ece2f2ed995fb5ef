package redistest

import (
	"slices"
	"strings"
)

// newerFields holds the prefixes of the fields that XINFO STREAM has gained since Redis 7.0.
var newerFields = []string{"idmp-", "pids-", "iids-", "nacked-count", "active-time"}

// asRedis70 converts a reply of a later Redis or of Valkey to the form of Redis 7.0, which gopush
// follows.
func asRedis70(args []string, r reply) reply {
	switch command := strings.ToLower(args[0]); {
	case r.kind == '-' && strings.HasPrefix(r.text, "ERR Unbalanced '"):
		r.text = "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified."
	case command == "xinfo" && len(args) > 1 && strings.EqualFold(args[1], "stream"):
		r = withoutNewerFields(r)
	case command == "hello":
		r = mapFields(map[string]func(reply) reply{"modules": anyValue})(r)
	}
	return r
}

// withoutNewerFields returns r without the newerFields and their values, at any depth.
func withoutNewerFields(r reply) reply {
	var kept []reply
	for i := 0; i < len(r.elems); i++ {
		if slices.ContainsFunc(newerFields, func(begin string) bool { return strings.HasPrefix(r.elems[i].text, begin) }) {
			i++
			continue
		}
		kept = append(kept, withoutNewerFields(r.elems[i]))
	}
	r.elems = kept
	return r
}
