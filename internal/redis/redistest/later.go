package redistest

import (
	"slices"
	"strings"
)

// laterFields holds the prefixes of the fields that XINFO STREAM has gained since Redis 7.0.
var laterFields = []string{"idmp-", "pids-", "iids-", "nacked-count", "active-time"}

// asRedis70 converts a reply of a later Redis or of Valkey to the form of Redis 7.0, which gopush
// follows.
func asRedis70(args []string, r reply) reply {
	switch command := strings.ToLower(args[0]); {
	case r.kind == '-' && strings.HasPrefix(r.text, "ERR Unbalanced '"):
		r.text = "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified."
	case command == "xinfo" && len(args) > 1 && strings.EqualFold(args[1], "stream"):
		r = withoutLater(r)
	case command == "hello":
		r = fields(map[string]func(reply) reply{"modules": anyValue})(r)
	}
	return r
}

// withoutLater returns r without the laterFields and their values, at any depth.
func withoutLater(r reply) reply {
	var kept []reply
	for i := 0; i < len(r.elems); i++ {
		if slices.ContainsFunc(laterFields, func(begin string) bool { return strings.HasPrefix(r.elems[i].text, begin) }) {
			i++
			continue
		}
		kept = append(kept, withoutLater(r.elems[i]))
	}
	r.elems = kept
	return r
}
