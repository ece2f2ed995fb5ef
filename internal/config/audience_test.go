package config_test

import (
	"strings"
	"testing"

	"gopush/internal/config"
)

func TestKeysOfAnIdentityProviderNeedAnAudience(t *testing.T) {
	t.Parallel()
	for _, section := range []string{"jwt", "subscription_jwt"} {
		flag := "--" + strings.ReplaceAll(section, "_", "-")
		url := flag + ".jwks-url=https://login.example.com/keys"
		if _, err := config.Load([]string{url}, nil); err == nil || !strings.Contains(err.Error(), section+`.audience = "*"`) {
			t.Errorf("%s without an audience: %v, want a refusal that says what to set", url, err)
		}

		for audience, want := range map[string]string{"shop": "shop", "*": ""} {
			c, err := config.Load([]string{url, flag + ".audience=" + audience}, nil)
			all, subscriptions, _ := c.ReadJWTSettings()
			if got := all.Audience + subscriptions.Audience; err != nil || got != want || len(c.Warnings()) > 0 {
				t.Errorf("%s.audience = %q requires %q, want %q; the error is %v, and the warnings are %v", section, audience, got, want, err, c.Warnings())
			}
		}
	}
}

func TestAnyAudienceWaitsForARestriction(t *testing.T) {
	t.Parallel()
	running := config.Config{JWKSURL: "https://login.example.com/keys", JWTAudience: "shop"}
	next := config.Config{JWKSURL: running.JWKSURL, JWTAudience: "*"}
	if got := config.HoldBack(running, next).JWTAudience; got != "shop" {
		t.Errorf("the audience is %q, want the running one", got)
	}
}
