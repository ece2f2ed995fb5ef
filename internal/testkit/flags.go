package testkit

import (
	"os"
	"regexp"
	"slices"
	"strings"
)

var (
	keyForJWTs  = regexp.MustCompile(`hmac_secret|public_key|jwks_url`)
	authSetting = regexp.MustCompile(`(?m)(__|^\s*)(public_without_)?auth\b`)
)

// accessFlags returns flags that let a test use a node without credentials, although the given
// flags or their configuration file give the node API keys, a proxy or a key for JWTs. A test of
// these defaults sets api_keys_on_loopback or public_without_auth itself.
func accessFlags(flags []string) (added []string) {
	settings := strings.ReplaceAll(strings.Join(flags, " "), "-", "_") + "\n" + readConfigFile(flags)
	if keyForJWTs.MatchString(settings) && !authSetting.MatchString(settings) {
		added = append(added, "--auth=none")
	}
	if strings.Contains(settings, "api_keys") && !strings.Contains(settings, "api_keys_on_loopback") {
		added = append(added, "--api-keys-on-loopback=false")
	}
	if strings.Contains(settings, "trusted_proxies") && !strings.Contains(settings, "public_without_auth") {
		added = append(added, "--public-without-auth")
	}
	return added
}

// readConfigFile returns the content of the file that follows --config in flags, or "".
func readConfigFile(flags []string) string {
	i := slices.Index(flags, "--config")
	if i < 0 {
		return ""
	}
	file, _ := os.ReadFile(flags[i+1]) // The node reports a missing file.
	return string(file)
}
