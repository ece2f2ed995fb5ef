package phonemock

import (
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/golang-jwt/jwt/v5"
)

var (
	appleToken  = regexp.MustCompile(`^[0-9a-f]{64,200}$`)
	unixSeconds = regexp.MustCompile(`^(|0|\d{10})$`)
)

type applePayload struct {
	Aps *struct {
		Alert struct{ Title, Body string }
		Badge *int
	}
	Key, ID string
}

func (s *Services) serveAPNs(r *http.Request, body []byte) (int, any) {
	var p applePayload
	err := json.Unmarshal(body, &p)
	if err := errors.Join(err, checkAppleHeaders(r.Header.Get),
		require(r.ProtoMajor == 2, "APNs needs HTTP/2"),
		require(len(body) <= maxPayloadBytes && utf8.Valid(body), "the payload must be at most 4096 bytes of UTF-8"),
		require(p.Aps != nil, "aps is required"),
	); err != nil {
		return http.StatusBadRequest, err
	}
	token, f := r.PathValue("token"), s.checkAppleJWT(r)
	switch {
	case f.status != 0:
	case !appleToken.MatchString(token):
		f = failure{status: http.StatusBadRequest, reason: "BadDeviceToken"}
	case r.Header.Get("Apns-Topic") != Topic:
		f = failure{status: http.StatusBadRequest, reason: "DeviceTokenNotForTopic"}
	default:
		f = s.record(Notification{
			App: "ios", Token: token, Title: p.Aps.Alert.Title, Body: p.Aps.Alert.Body, Key: p.Key, ID: p.ID,
			Badge: p.Aps.Badge, CollapseID: r.Header.Get("Apns-Collapse-Id"),
		}, r, body)
	}
	switch f.status {
	case 0:
		return http.StatusOK, nil
	case http.StatusGone:
		// Round up, so that the time is not before a registration in the same millisecond.
		return f.status, object{"reason": f.reason, "timestamp": f.since.UnixMilli() + 1}
	}
	return f.status, object{"reason": f.reason}
}

func checkAppleHeaders(get func(name string) string) error {
	kind, priority := get("apns-push-type"), get("apns-priority")
	return errors.Join(
		require(kind == "alert" || kind == "background" && priority == "5", "apns-push-type must be alert, or background with the priority 5"),
		require(isOneOf(priority, "", "1", "5", "10"), "apns-priority must be 1, 5 or 10"),
		require(get("apns-expiration") == "0" || unixSeconds.MatchString(get("apns-expiration")), "apns-expiration must be in Unix seconds"),
		require(len(get("apns-collapse-id")) <= 64, "apns-collapse-id must have at most 64 bytes"),
	)
}

func (s *Services) checkAppleJWT(r *http.Request) failure {
	scheme, text, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if s.appleJWTs[text].IsZero() {
		var claims jwt.RegisteredClaims
		token, err := jwt.ParseWithClaims(text, &claims, func(*jwt.Token) (any, error) { return s.AppleKey.Public(), nil },
			jwt.WithValidMethods([]string{"ES256"}), jwt.WithIssuer(TeamID), jwt.WithIssuedAt())
		if err != nil || !strings.EqualFold(scheme, "bearer") || token.Header["kid"] != KeyID || claims.IssuedAt == nil {
			return failure{status: http.StatusForbidden, reason: "InvalidProviderToken"}
		}
		s.appleJWTs[text] = claims.IssuedAt.Time
	}
	switch previous := s.connJWTs[r.RemoteAddr]; {
	case time.Since(s.appleJWTs[text]) > time.Hour:
		return failure{status: http.StatusForbidden, reason: "ExpiredProviderToken"}
	case previous != text && time.Since(s.appleJWTs[previous]) < 20*time.Minute:
		return failure{status: http.StatusTooManyRequests, reason: "TooManyProviderTokenUpdates"}
	}
	s.connJWTs[r.RemoteAddr] = text
	return failure{}
}

// ExpireCredentials ends the validity of all JWTs for APNs and access tokens for FCM so far.
func (s *Services) ExpireCredentials() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.accessTokens)
	for text := range s.appleJWTs {
		s.appleJWTs[text] = time.Now().Add(-2 * time.Hour)
	}
}
