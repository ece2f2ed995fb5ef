package link

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
)

// Digests lets nodes compare secret settings without revealing them. It has HMACs of their values
// under each secret of the links, because a node sends its Hello before the peer is authenticated.
//
// The first index is the HMAC of a constant, which identifies that secret. So two nodes find the
// digests that they can compare, also while cluster.secret is being rotated. The second index is
// the name of the setting.
type Digests map[string]map[string]string

// digestBytes is the length to which the HMACs are cut, to keep a Hello small.
const digestBytes = 16

// Digests returns the digests of the given values, which are indexed by the names of their settings.
func (ls *Links) Digests(values map[string]string) Digests {
	all := Digests{}
	for _, secret := range ls.secrets.all() {
		bySetting := map[string]string{}
		for setting, value := range values {
			bySetting[setting] = digest(secret, setting+"="+value)
		}
		all[digest(secret, "")] = bySetting
	}
	return all
}

func digest(secret []byte, text string) string {
	// Every input of parties.mac begins with a zero byte, so a digest cannot serve as a proof.
	h := hmac.New(sha256.New, secret)
	h.Write([]byte("gopush digest " + text))
	return hex.EncodeToString(h.Sum(nil)[:digestBytes])
}

// Differences returns the sorted names of the settings whose values differ between d and other. It
// reports whether the two can be compared. They cannot if a node is too old to send digests.
func (d Digests) Differences(other Digests) (settings []string, ok bool) {
	for id, ours := range d {
		theirs, isShared := other[id]
		if !isShared {
			continue
		}
		for _, setting := range slices.Sorted(maps.Keys(ours)) {
			if value, isKnown := theirs[setting]; isKnown && value != ours[setting] {
				settings = append(settings, setting)
			}
		}
		return settings, true
	}
	return nil, false
}
