package client_test

import (
	"errors"
	"io"
	"net/http"
	"testing"
	"time"

	"gopush/client"
)

func TestTokensAreCreatedAndRevoked(t *testing.T) {
	t.Parallel()
	var request string
	p := newTestPublisher(t, "secret", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		request = r.Method + " " + r.RequestURI + " " + string(body) + " " + r.Header.Get("Authorization")
		if r.Method == http.MethodPost {
			io.WriteString(w, `{"token":"abc","expires":"2026-01-31T00:00:00Z"}`)
			return
		}
		io.WriteString(w, `{"revoked":2,"closed":3}`)
	})
	token := client.Token{Text: "abc", Expires: time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC)}
	revoked := client.Revocation{Revoked: 2, Closed: 3}
	for _, tt := range []struct {
		call func() (any, error)
		sent string
		want any
	}{
		{func() (any, error) { return p.CreateToken(t.Context(), "a/b", 0) }, "POST /v1/keys/a%2Fb/tokens {}", token},
		{func() (any, error) { return p.CreateToken(t.Context(), "..", time.Minute+1) }, `POST /v1/keys/%2E%2E/tokens {"lifetime":61}`, token},
		{func() (any, error) { return p.RevokeToken(t.Context(), "k", "abc") }, `DELETE /v1/keys/k/tokens {"token":"abc"}`, revoked},
		{func() (any, error) { return p.RevokeTokens(t.Context(), "k") }, "DELETE /v1/keys/k/tokens ", revoked},
	} {
		if got, err := tt.call(); err != nil || got != tt.want || request != tt.sent+" Bearer secret" {
			t.Errorf("it sent %q and returned %v, %v; want %q and %v", request, got, err, tt.sent, tt.want)
		}
	}
	request = ""
	if _, err := p.RevokeToken(t.Context(), "k", ""); err == nil || request != "" {
		t.Errorf("revoking an empty token: %v, sent %q; want an error and nothing sent: it would revoke all", err, request)
	}
}

func TestCreateTokenReportsDisabledTokens(t *testing.T) {
	t.Parallel()
	p := newTestPublisher(t, "", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusConflict)
		io.WriteString(w, `{"error":{"code":"auth_none","message":"why"}}`)
	})
	_, err := p.CreateToken(t.Context(), "k", 0)
	if serverErr, ok := errors.AsType[*client.Error](err); !ok || serverErr.Code != client.CodeNoTokens {
		t.Errorf("CreateToken = %v, want an *Error with code %s", err, client.CodeNoTokens)
	}
}
