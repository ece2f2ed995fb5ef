package apps

import (
	"net/http"
	"net/url"
	"strings"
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

func TestInboxOfAnyOrganisationIsPersonal(t *testing.T) {
	t.Parallel()
	n := startInboxNode(t, "--events")
	users := []string{"42", "ada#42", "ada,42"}
	keyOf := func(user string) string { return "inbox:acme:tasks#" + user }
	for _, user := range users {
		n.Push(url.PathEscape(keyOf(user)), "1", "")
		n.Push(url.PathEscape(keyOf(user)), "2", "?delay=3600&schedule=later")
	}
	for _, owner := range users {
		testkit.Eventually(t, "a wake-up names "+owner, func() bool { return strings.Contains(n.events(), `"users":["`+owner+`"]`) })
		n.admin("GET", "/v1/users/"+url.PathEscape(owner)+"/notifications", "", keyOf(owner))
		for _, user := range users {
			got := testkit.DoHTTP(t, "GET", n.PublicURL("/v1/inbox/"+url.PathEscape(keyOf(owner))+"?token="+signUserJWT(t, user)), "")
			if (got.Status == http.StatusOK) != (user == owner) {
				t.Errorf("%s gets the status %d for the inbox of %s", user, got.Status, owner)
			}
		}
	}
	n.send("POST", n.AdminURL("/v1/push/inbox:acme:tasks"), "1", http.StatusBadRequest, "has no owner")

	for i, erased := range users {
		n.admin("DELETE", "/v1/users/"+url.PathEscape(erased), "", "")
		for j, user := range users {
			hasMessage := len(n.StoredMessages(keyOf(user))) > 0
			hasSchedule := strings.Contains(n.admin("GET", "/v1/keys/"+url.PathEscape(keyOf(user))+"/scheduled", "", ""), "later")
			if want := j > i; hasMessage != want || hasSchedule != want {
				t.Errorf("after the erasure of %s, %s has a message: %v, and a schedule: %v", erased, user, hasMessage, hasSchedule)
			}
		}
	}
}

func TestCheckConfigNamesTheKeysThatAnErasureKeeps(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]bool{"require_owner": true, "personal": false} {
		_, stderr, code := testkit.RunCommand(t, "", "check-config", "--namespace", `{"prefix":"answer:","`+setting+`":true}`)
		if code != 0 || strings.Contains(stderr, `an erasure keeps the keys that begin with "answer:"`) != want {
			t.Errorf("with %s, check-config exits with %d and prints %q, want a warning: %v", setting, code, stderr, want)
		}
	}
}
