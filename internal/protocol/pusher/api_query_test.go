package pusher

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"
)

// These values are the worked example in Pusher's documentation of its HTTP API.
const (
	documentedQuery = "auth_key=278d425bdf160c739803&auth_timestamp=1353088179&auth_version=1.0&body_md5=ec365a775a4cd0599faeb73354201b6f" +
		"&auth_signature=da454824c97ba181a32ccc17a72625ba02771f50b50e1e7430e47a1f3f457e6c"
	documentedBody = `{"name":"foo","channels":["project-3"],"data":"{\"some\":\"data\"}"}`
)

var documentedApp = NewApps(App{ID: "3", Prefix: "pusher:3:", Credentials: []Credential{{"278d425bdf160c739803", "7ad3773142a6692b25b8"}}}).ByID("3")

func checkDocumentedRequest(q query) error {
	return q.checkSignature(documentedApp, "POST", "/apps/3/events", time.Unix(1353088179, 0))
}

func TestDocumentedSignatureIsValid(t *testing.T) {
	q, err := parseQuery(documentedQuery)
	if err != nil || checkDocumentedRequest(q) != nil || q.checkBody([]byte(documentedBody)) != nil {
		t.Errorf("parse: %v, signature: %v, body: %v", err, checkDocumentedRequest(q), q.checkBody([]byte(documentedBody)))
	}
}

func FuzzQuery(f *testing.F) {
	for _, seed := range []string{documentedQuery, documentedQuery + "&info=a;b", "A=%zz&&=&a", "a=1&A=2", "%ff=%00+"} {
		f.Add(seed)
	}
	signed, _ := parseQuery(documentedQuery)
	f.Fuzz(func(t *testing.T, raw string) {
		q, err := parseQuery(raw)
		if err != nil {
			return
		}
		if checkDocumentedRequest(q) == nil && !slices.Equal(q, signed) {
			t.Errorf("%q is accepted with the signature of another query", raw)
		}
		var pairs []string
		for _, p := range slices.Backward(q) {
			pairs = append(pairs, url.QueryEscape(p.name)+"="+url.QueryEscape(p.value))
		}
		if again, err := parseQuery(strings.Join(pairs, "&")); err != nil || !slices.Equal(q, again) {
			t.Errorf("%q is %q, but escaped and reversed it is %q, %v", raw, q, again, err)
		}
	})
}
