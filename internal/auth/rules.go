package auth

import (
	"slices"
	"strings"
)

// ClientClass is a class of clients that may perform an action on a key.
type ClientClass uint8

const (
	Nobody       ClientClass = iota // no client, only backends
	TokenHolders                    // clients with a token for the key
	Users                           // clients with a connection token that names a user
	Everybody
)

// Includes reports whether a client belongs to w. user is the user in the client's connection
// token, or "" if there is none. hasToken is true if the client has sent a token for the key.
func (w ClientClass) Includes(user string, hasToken bool) bool {
	return w == Everybody || w == Users && user != "" || w == TokenHolders && hasToken
}

// Rule says what clients may do with the keys that begin with Prefix.
type Rule struct {
	Prefix                      string
	Subscribe, Publish, History ClientClass

	// IgnoreMarkers means that "$" and "#" have no special meaning in these keys. See ForUser.
	IgnoreMarkers bool
}

// UsesToken reports whether a token for the key gives a client additional rights.
func (r Rule) UsesToken() bool {
	return r.Subscribe == TokenHolders || r.Publish == TokenHolders || r.History == TokenHolders
}

// Rules are the access rules for clients of the Centrifuge protocol. The rule with the longest
// prefix that matches a key applies.
type Rules []Rule

// For returns the rule for key. If there is none, nobody may do anything.
func (r Rules) For(key string) (found Rule) {
	has := false
	for _, rule := range r {
		if strings.HasPrefix(key, rule.Prefix) && (!has || len(rule.Prefix) > len(found.Prefix)) {
			found, has = rule, true
		}
	}
	return found
}

// ForUser returns the rule that applies when user accesses key. The user may be "".
//
// As in Centrifugo, the markers "$" and "#" reserve a key for certain clients. A key that begins
// with "$" is reserved for clients with a token for that key, unless the prefix of the rule begins
// with "$" too. A key such as "name#17,18" is reserved for the listed users and for clients with a
// token for that key. A marker only takes rights away: other clients then need a token for the
// rights that the rule grants to users or to everybody.
func (r Rules) ForUser(key, user string) Rule {
	rule := r.For(key)
	if !rule.IgnoreMarkers && rule.excludes(key, user) {
		rule.Subscribe = min(rule.Subscribe, TokenHolders)
		rule.Publish = min(rule.Publish, TokenHolders)
		rule.History = min(rule.History, TokenHolders)
	}
	return rule
}

// excludes reports whether a marker reserves key for clients other than user.
func (r Rule) excludes(key, user string) bool {
	if strings.HasPrefix(key, privatePrefix) && !strings.HasPrefix(r.Prefix, privatePrefix) {
		return true
	}
	at := strings.LastIndexByte(key, '#')
	if at < 0 {
		return false
	}
	for listed := range strings.SplitSeq(key[at+1:], ",") {
		if listed == user && user != "" {
			return false
		}
	}
	return true
}

// WithFallback returns the rules of r combined with the given fallback rules. A fallback rule
// applies only to keys that no rule of r matches.
func (r Rules) WithFallback(others Rules) Rules {
	all := slices.Clone(r)
	for _, other := range others {
		isCovered := func(rule Rule) bool { return strings.HasPrefix(other.Prefix, rule.Prefix) }
		if !slices.ContainsFunc(r, isCovered) {
			all = append(all, other)
		}
	}
	return all
}

// privatePrefix marks keys that need a token by default, as in Centrifugo.
const privatePrefix = "$"

// DefaultRules returns the rules for keys that no configured rule matches. auth is the value of the
// setting auth, "none" or "token". The default rules allow no client to publish.
func DefaultRules(auth string) Rules {
	private := Rule{Subscribe: TokenHolders, History: TokenHolders}
	if auth != "none" {
		return Rules{private}
	}
	private.Prefix = privatePrefix
	return Rules{{Subscribe: Everybody, History: Everybody}, private}
}
