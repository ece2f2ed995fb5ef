package measure

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"time"
)

const (
	// jwtSecret signs the tokens of users. The servers listen only on loopback.
	jwtSecret = "not secret: nobody else is here"
	// roomPrefix is the prefix of the keys that subscribers with a user subscribe to. The server in
	// tools/centrifuge turns presence on for these keys.
	roomPrefix = "room:"
)

// HasUsers reports whether each subscriber of the protocol has a JWT that names a user.
func (p Protocol) HasUsers() bool {
	return p == Presence || p == PresenceTLS
}

// userSettings returns the flags that a node needs for a protocol with credentials.
func (p Protocol) userSettings() []string {
	if p == Pusher {
		return []string{"--pusher", pusherApps}
	}
	if !p.HasUsers() {
		return nil
	}
	namespaces := fmt.Sprintf(`[{"prefix":%q,"subscribe":"users","presence":"users"}]`, roomPrefix)
	return []string{"--jwt.hmac-secret", jwtSecret, "--namespace", namespaces}
}

// protocolOf returns the protocol in the name of s, or "" if the name has none.
func protocolOf(s subject) Protocol {
	_, protocol, _ := strings.Cut(s.name(), " ")
	return Protocol(protocol)
}

func userName(number int) string { return "user-" + strconv.Itoa(number) }

// signJWT returns a connection token that is valid for an hour.
func signJWT(user string) string {
	encode, now := base64.RawURLEncoding.EncodeToString, time.Now().Unix()
	claims := fmt.Appendf(nil, `{"sub":%q,"iat":%d,"exp":%d}`, user, now, now+3600)
	signed := encode([]byte(`{"alg":"HS256","typ":"JWT"}`)) + "." + encode(claims)
	mac := hmac.New(sha256.New, []byte(jwtSecret))
	mac.Write([]byte(signed))
	return signed + "." + encode(mac.Sum(nil))
}

// newUserClient returns a Centrifuge client for a protocol with users.
func newUserClient(host string) *centrifuge {
	d := newCentrifuge(host)
	d.hasUsers = true
	return d
}
