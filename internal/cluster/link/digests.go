package link

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
)

// Digests lets nodes compare secret settings without revealing them. It maps the name of each
// setting to an HMAC of its value. The HMACs use the secret of the links, because a node sends its
// Hello before the peer is authenticated.
type Digests map[string]string

// secretCheck is the entry of Digests for a constant value. It is equal on two nodes if they have
// used the same secret for their digests.
const secretCheck = "cluster.secret"

// digestBytes is the length to which the HMACs are cut, to keep a Hello small.
const digestBytes = 16

// Digests returns the digests of the given values, which are indexed by the names of their settings.
// The result is nil while the links have no secret.
func (ls *Links) Digests(values map[string]string) Digests {
	secrets := ls.secrets.all()
	if len(secrets) == 0 {
		return nil
	}
	digest := func(setting, value string) string {
		// Every input of parties.mac begins with a zero byte, so a digest cannot serve as a proof.
		h := hmac.New(sha256.New, secrets[0])
		h.Write([]byte("gopush digest " + setting + "=" + value))
		return hex.EncodeToString(h.Sum(nil)[:digestBytes])
	}

	all := Digests{secretCheck: digest(secretCheck, "")}
	for setting, value := range values {
		all[setting] = digest(setting, value)
	}
	return all
}

// Differences returns the sorted names of the settings whose values differ between d and other. It
// reports whether the two can be compared. They cannot if a node is too old to send digests, or
// while the nodes have different secrets because cluster.secret is being rotated.
func (d Digests) Differences(other Digests) (settings []string, ok bool) {
	if d[secretCheck] == "" || d[secretCheck] != other[secretCheck] {
		return nil, false
	}
	for _, setting := range slices.Sorted(maps.Keys(d)) {
		if theirs, isKnown := other[setting]; isKnown && theirs != d[setting] {
			settings = append(settings, setting)
		}
	}
	return settings, true
}
