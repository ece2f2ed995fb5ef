package apps

import (
	"net/http"
	"net/url"
	"testing"

	signer "github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
)

func TestTokenListsTheSameInboxesOverHTTPAndItsConnection(t *testing.T) {
	t.Parallel()
	n := startPhoneNode(t, "--auth", "token", "--personal-key-prefix", "firm:#", "--rules", "ruled:=subscribe:users history:users", "--namespace", `[
		{"prefix":"firm:","subscribe":"token"},
		{"prefix":"firm:members","history":"subscribers"},
		{"prefix":"firm:hidden","history":"nobody"},
		{"prefix":"firm:off","history":"off"}]`)
	claims := signer.MapClaims{"sub": "ada", "channels": []string{"firm:acme", "firm:members", "firm:hidden", "firm:off"}}
	token, err := signer.NewWithClaims(signer.SigningMethodHS256, claims).SignedString([]byte(testkit.JWTSecret))
	if err != nil {
		t.Fatal(err)
	}
	client := testkit.ConnectRawCentrifuge(t, n.Node, token)
	client.Ask("subscribe", `{"channel":"ruled:1"}`)
	for key, want := range map[string]bool{
		"firm:acme": true, "firm:members": true, "firm:#ada": true, "ruled:1": true,
		"firm:other": false, "firm:hidden": false, "firm:off": false, "firm:#ben": false,
	} {
		code := client.Ask("rpc", `{"method":"gopush.inbox","data":{"key":"`+key+`"}}`)
		got := testkit.DoHTTP(t, "GET", n.PublicURL("/v1/inbox/"+url.PathEscape(key)+"?token="+token), "")
		if (code == 0) != want || (got.Status == http.StatusOK) != want {
			t.Errorf("listing %s gives the code %d and the status %d, want success: %v", key, code, got.Status, want)
		}
	}
}
