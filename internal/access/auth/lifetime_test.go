package auth

import (
	"math"
	"testing"
	"time"
)

func TestLifetimeOfAToken(t *testing.T) {
	t.Parallel()
	for payload, want := range map[string]time.Duration{
		`{"iat":900,"exp":1500}`:                  600 * time.Second,
		`{"exp":1500}`:                            500 * time.Second,
		`{"iat":900,"exp":1500,"expire_at":0}`:    600 * time.Second,
		`{"iat":900,"exp":1500,"expire_at":9000}`: 600 * time.Second,
		`{"iat":900,"expire_at":1100}`:            200 * time.Second,
		`{"iat":900}`:                             math.MaxInt64,
	} {
		c, err := parseClaims([]byte(payload), "")
		if err != nil {
			t.Fatal(err)
		}
		if got := c.lifetime(time.Unix(1000, 0)); got != want {
			t.Errorf("%s has the lifetime %v, want %v", payload, got, want)
		}
	}
}
