package gopushtest_test

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"gopush/gopushtest"
)

// The test of a package may read the app's gopush.toml from another directory.
func TestNodeStartsWithoutTheSecretFilesOfInit(t *testing.T) {
	gopushtest.Start(t, `
jwt.hmac_secret_file = "{config_dir}/jwt-secret"
api_keys_file = "{config_dir}/api-keys"`)
}

func TestAuthIsThatOfANodeWithTheSameSettings(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]int{
		``:                                      http.StatusOK,
		`jwt.audience = "app"`:                  http.StatusOK,
		`jwt.hmac_secret_file = "./jwt-secret"`: http.StatusForbidden,
		`jwt.hmac_secret_file = ""`:             http.StatusForbidden,
		`auth = "token"`:                        http.StatusForbidden,
	} {
		response, err := http.Get(gopushtest.Start(t, settings).PublicURL + "/v1/sub/k")
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("with %q, a client without a token gets %d, want %d", settings, response.StatusCode, want)
		}
	}
}

func TestNodeUsesTheAppsSecretForJWTs(t *testing.T) {
	t.Chdir(t.TempDir())
	secret := strings.Repeat("s", 32)
	if err := os.WriteFile("jwt-secret", []byte(secret), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, setting := range []string{`jwt.hmac_secret = "` + secret + `"`, `jwt.hmac_secret_file = "{config_dir}/jwt-secret"`} {
		if got := gopushtest.Start(t, `store = "memory"`, setting).JWTSecret; got != secret {
			t.Errorf("with %s, the secret is %q, want %q", setting, got, secret)
		}
	}
}
