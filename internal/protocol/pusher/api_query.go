package pusher

import (
	"cmp"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// query holds the parameters of a signed request, decoded and sorted by their lowercase names.
type query []parameter

type parameter struct{ name, value string }

// maxParameters limits the work for a request whose signature has not been checked yet.
const maxParameters = 32

// parseQuery parses the query of a URL. Unlike url.ParseQuery, it accepts semicolons, which may
// occur in the names of channels and which most libraries do not escape.
func parseQuery(raw string) (query, error) {
	q := make(query, 0, 6)
	for pair := range strings.SplitSeq(raw, "&") {
		if pair == "" {
			continue
		}
		rawName, rawValue, _ := strings.Cut(pair, "=")
		name, nameErr := url.QueryUnescape(rawName)
		value, valueErr := url.QueryUnescape(rawValue)
		name = strings.ToLower(name)
		switch {
		case nameErr != nil || valueErr != nil:
			return nil, fmt.Errorf("the parameter %.64q has a %% that two hexadecimal digits do not follow", rawName)
		case slices.ContainsFunc(q, func(p parameter) bool { return p.name == name }):
			return nil, fmt.Errorf("the parameter %.64q is given twice", name)
		case len(q) == maxParameters:
			return nil, fmt.Errorf("the query has more than %d parameters", maxParameters)
		}
		q = append(q, parameter{name, value})
	}
	slices.SortFunc(q, func(a, b parameter) int { return cmp.Compare(a.name, b.name) })
	return q, nil
}

// get returns the value of a parameter, or "" if it is absent.
func (q query) get(name string) string {
	for _, p := range q {
		if p.name == name {
			return p.value
		}
	}
	return ""
}

// signedText returns the text that the signature of a request covers.
func (q query) signedText(method, path string) []byte {
	text := append(make([]byte, 0, 256), method...)
	text = append(append(text, '\n'), path...)
	separator := byte('\n')
	for _, p := range q {
		if p.name != "auth_signature" {
			text = append(append(text, separator), p.name...)
			text = append(append(text, '='), p.value...)
			separator = '&'
		}
	}
	return text
}

// maxClockSkew is how many seconds auth_timestamp may differ from the node's clock.
const maxClockSkew = 600

// checkSignature returns nil if app has signed the request, and otherwise an error that names the
// cause. The path is as it was sent.
func (q query) checkSignature(app *App, method, path string, now time.Time) error {
	for _, name := range [...]string{"auth_key", "auth_timestamp", "auth_version", "auth_signature"} {
		if q.get(name) == "" {
			return fmt.Errorf("the query has no %s; sign the request with a Pusher library, and let proxies pass the query on", name)
		}
	}
	if version := q.get("auth_version"); version != "1.0" {
		return fmt.Errorf("auth_version is %.16q, and must be 1.0", version)
	}
	signedAt, err := strconv.ParseInt(q.get("auth_timestamp"), 10, 64)
	if err != nil || signedAt < now.Unix()-maxClockSkew || signedAt > now.Unix()+maxClockSkew {
		const text = "auth_timestamp is %.24q, and must be within %d seconds of the node's Unix time %d; check the clocks of the backend and the node"
		return fmt.Errorf(text, q.get("auth_timestamp"), maxClockSkew, now.Unix())
	}
	return q.verify(app, method, path)
}

func (q query) verify(app *App, method, path string) error {
	appKey, signature, text := q.get("auth_key"), q.get("auth_signature"), q.signedText(method, path)
	_, err := app.verify(appKey, signature, text)
	if errors.Is(err, errAppKey) {
		return fmt.Errorf("auth_key is %.64q, but %w", appKey, err)
	}
	if err == nil {
		return nil
	}
	// Some libraries sign the path before their HTTP client escapes it.
	if decoded, _ := url.PathUnescape(path); decoded != path {
		if _, err := app.verify(appKey, signature, q.signedText(method, decoded)); err == nil {
			return nil
		}
	}
	const advice = "either the backend has another secret, or a proxy has changed the path: the backend must sign the path that reaches the node, which is"
	return fmt.Errorf("%w: expected the HMAC-SHA256 of %.*q; %s %.*s", err, maxQuotedBytes, text, advice, maxQuotedBytes, path)
}

// checkBody returns nil if the signed parameter body_md5 matches body. A request without a body
// needs no such parameter.
func (q query) checkBody(body []byte) error {
	signed, sum := q.get("body_md5"), md5.Sum(body)
	var actual [2 * md5.Size]byte
	hex.Encode(actual[:], sum[:])
	switch {
	case signed == "" && len(body) > 0:
		return errors.New("the query has no body_md5, so the body is not signed")
	case signed != "" && !strings.EqualFold(signed, string(actual[:])):
		return fmt.Errorf("body_md5 is %.32q, but the %d bytes of the body have the MD5 %s; a proxy may have changed the body", signed, len(body), string(actual[:]))
	}
	return nil
}
