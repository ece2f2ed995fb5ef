package auth

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/access/jwtkey"
)

// maxAttempts limits the number of keys that one signature is compared with. Without it, a forged
// token without a key ID would cost one verification for each key of a large set.
const maxAttempts = 32

// A jws is a token that is split into its parts and not verified yet: RFC 7515, section 7.1.
type jws struct {
	algorithm string
	keyID     string // "" if the header names no key
	method    jwt.SigningMethod
	signed    string // the encoded header and payload
	payload   []byte
	signature []byte
}

// parseJWS decodes a token. Its errors wrap ErrMalformed.
func parseJWS(token string) (*jws, error) {
	if !LooksLikeJWT(token) {
		return nil, withDetail(ErrMalformed, "it does not consist of three parts in base64 with dots between them")
	}
	token = trimToken(token)
	first, last := strings.IndexByte(token, '.'), strings.LastIndexByte(token, '.')
	var parts [3][]byte
	for i, part := range [...]string{token[:first], token[first+1 : last], token[last+1:]} {
		var err error
		if parts[i], err = jwtkey.DecodeBase64(part); err != nil {
			return nil, withDetail(ErrMalformed, "its part %d is not base64", i+1)
		}
	}
	t := &jws{signed: token[:last], payload: parts[1], signature: parts[2]}
	if isPlainHS256(token[:first]) {
		t.algorithm, t.method = "HS256", jwt.SigningMethodHS256
	} else if err := t.parseHeader(parts[0]); err != nil {
		return nil, err
	}
	return t, nil
}

// isPlainHS256 reports whether the encoded header is one of those that nearly all libraries write
// for HS256. They have no key ID and no extensions, so they need not be parsed.
func isPlainHS256(header string) bool {
	switch header {
	case "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9", // {"alg":"HS256","typ":"JWT"}
		"eyJ0eXAiOiJKV1QiLCJhbGciOiJIUzI1NiJ9", // {"typ":"JWT","alg":"HS256"}
		"eyJhbGciOiJIUzI1NiJ9":                 // {"alg":"HS256"}
		return true
	}
	return false
}

// parseHeader sets the algorithm and the key ID of t.
func (t *jws) parseHeader(text []byte) error {
	var header struct {
		Alg  string
		Kid  json.RawMessage
		Crit []string
	}
	if json.Unmarshal(text, &header) != nil {
		return withDetail(ErrMalformed, "its header is not a JSON object with an algorithm")
	}
	if len(header.Crit) > 0 { // RFC 7515, section 4.1.11
		return withDetail(ErrMalformed, "its header demands extensions (crit)")
	}
	var keyID jwtkey.Text
	_ = json.Unmarshal(header.Kid, &keyID) // A missing or invalid kid leaves keyID empty.
	t.algorithm, t.keyID = jwtkey.Algorithm(header.Alg), string(keyID)
	t.method = jwt.GetSigningMethod(t.algorithm)
	if t.method == nil || t.algorithm == "none" {
		return withDetail(ErrMalformed, "its algorithm %.16q is not supported", header.Alg)
	}
	return nil
}

// isSymmetric reports whether t is signed with a shared secret.
func (t *jws) isSymmetric() bool { return strings.HasPrefix(t.algorithm, "HS") }

// matchesKey reports whether the given key may have signed the token t. Both the token and the
// signing key may lack a key ID, and several signing keys may have the same ID: RFC 7517, section
// 4.5.
func (t *jws) matchesKey(key jwtkey.Key) bool {
	matchesID := t.keyID == "" || key.ID == "" || t.keyID == key.ID
	return matchesID && slices.Contains(key.Algorithms, t.algorithm)
}

// findSigningKey searches the given keys for the one that signed the token t, and reports whether
// it found that key.
func (t *jws) findSigningKey(keys []jwtkey.Key) (jwtkey.Key, bool) {
	attempts := 0
	for _, key := range keys {
		if !t.matchesKey(key) {
			continue
		}
		if t.method.Verify(t.signed, t.signature, key.Material) == nil {
			return key, true
		}
		attempts++
		if attempts == maxAttempts {
			break
		}
	}
	return jwtkey.Key{}, false
}

// refusalError returns the error for a token whose signature matches none of the given keys.
func (t *jws) refusalError(keys []jwtkey.Key) error {
	switch {
	case slices.ContainsFunc(keys, t.matchesKey):
		return withDetail(ErrSignature, "its algorithm is %s", t.algorithm)
	case t.isSymmetric():
		return withDetail(ErrNoKey, "its algorithm %s needs jwt.hmac_secret", t.algorithm)
	case t.keyID != "":
		return withDetail(ErrNoKey, "neither jwt.public_key nor jwt.jwks_url has a key for %s with the kid %.64q", t.algorithm, t.keyID)
	}
	return withDetail(ErrNoKey, "neither jwt.public_key nor jwt.jwks_url has a key for %s", t.algorithm)
}

// trimToken returns token without white space around it, and without the prefix "Bearer " that
// applications copy from their Authorization header.
func trimToken(token string) string {
	token = strings.TrimSpace(token)
	if scheme, rest, ok := strings.Cut(token, " "); ok && strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(rest)
	}
	return token
}

// LooksLikeJWT reports whether token has the three parts of a JWT. It checks nothing else.
func LooksLikeJWT(token string) bool {
	token = trimToken(token)
	dots, length := 0, 0 // the number of dots so far, and the bytes since the last dot
	for i := range len(token) {
		switch c := token[i]; {
		case c == '.' && length > 0:
			dots++
			length = 0
		case isBase64(c):
			length++
		default:
			return false
		}
	}
	return dots == 2 && length > 0
}

// isBase64 reports whether c occurs in base64, with the standard or the URL alphabet.
func isBase64(c byte) bool {
	switch {
	case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		return true
	}
	return c == '-' || c == '_' || c == '+' || c == '/' || c == '='
}
