package config

import (
	"crypto"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"errors"
	"regexp"
	"strings"

	"gopush/internal/base/charset"
)

// PhoneCredentials is what an app needs to authenticate to its service.
type PhoneCredentials struct {
	Key               crypto.Signer // APNs and FCM
	KeyID, Issuer     string        // APNs and FCM
	Project, TokenURL string        // FCM
	AccessToken       string        // Expo
}

// readPhoneKeys reads the key_file of each app into its key.
func (c *Config) readPhoneKeys(l *loader) {
	for i := range c.PhoneApps {
		a := &c.PhoneApps[i]
		file := valueOrZero(a.KeyFile)
		if file == "" {
			continue
		}
		add := func(text string) { l.add(Mistake{Setting: a.label() + ": key_file", Text: text}) }
		switch _, text, err := readRawAndText(file); {
		case valueOrZero(a.Key) != "":
			add("is given, and so is key: leave one out")
		case err != nil && (strings.Contains(file, "PRIVATE KEY") || len(decodeKeyText(file)) > 100):
			add("must be the name of a file; put the key itself into the setting key")
		case err != nil:
			add(err.Error())
		case len(text) == 0:
			add(file + " is empty")
		default:
			a.Key = new(Secret(text))
		}
	}
}

// keyField returns the name of the field under which mistakes in the key are reported.
func (a *PhoneApp) keyField() string {
	if a.Key != nil && valueOrZero(a.KeyFile) == "" {
		return "key"
	}
	return "key_file"
}

var expoAccessToken = regexp.MustCompile(`^[\w.~+/=-]*$`)

// Credentials parses the key of the app. Errors do not contain the key.
func (a *PhoneApp) Credentials() (PhoneCredentials, error) {
	text, service := charset.Trim(string(valueOrZero(a.Key))), valueOrZero(a.Service)
	if service == "expo" {
		if !expoAccessToken.MatchString(text) {
			return PhoneCredentials{}, errors.New("must be only an access token of Expo, which keeps the keys of Apple and Google itself")
		}
		return PhoneCredentials{AccessToken: text}, nil
	}
	// A file is often encoded, so that it fits into a variable.
	if decoded, _ := charset.Decode(decodeKeyText(text)); strings.Contains(string(decoded), "PRIVATE KEY") {
		text = string(decoded)
	}
	if service == "fcm" {
		return parseServiceAccount(text)
	}
	key, err := parseVAPIDKey(text) // Apple uses the same curve as Web Push.
	if err != nil {
		return PhoneCredentials{}, errors.New("must be the whole file AuthKey_….p8, from Keys in your Apple developer account; certificates (.p12, .cer) do not work")
	}
	return PhoneCredentials{Key: key, KeyID: valueOrZero(a.KeyID), Issuer: valueOrZero(a.TeamID)}, nil
}

func parseServiceAccount(text string) (PhoneCredentials, error) {
	fail := func(problem string) (PhoneCredentials, error) {
		return PhoneCredentials{}, errors.New(problem + "; download a key in the Firebase console, under Project settings, Service accounts")
	}
	var account struct {
		Project  string `json:"project_id"`
		KeyID    string `json:"private_key_id"`
		Key      string `json:"private_key"`
		Email    string `json:"client_email"`
		TokenURL string `json:"token_uri"`
	}
	// A shell may have turned the escapes in the private key into line breaks.
	switch err := json.Unmarshal([]byte(strings.Join(strings.Fields(text), " ")), &account); {
	case strings.Contains(text, `"project_info"`):
		return fail("is google-services.json, which belongs into the app")
	case err != nil:
		return fail("must be the unchanged JSON file of a service account")
	case account.Project == "" || account.Email == "" || !isServiceURL(account.TokenURL):
		return fail("needs the members project_id, client_email and token_uri, which must begin with https://")
	}
	key := parseRSAKey(account.Key)
	if key == nil {
		return fail("has no valid RSA key in private_key")
	}
	return PhoneCredentials{Key: key, KeyID: account.KeyID, Issuer: account.Email, Project: account.Project, TokenURL: account.TokenURL}, nil
}

// parseRSAKey returns the RSA key in PEM text, or nil.
func parseRSAKey(text string) *rsa.PrivateKey {
	der := privateKeyInPEM(text)
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		parsed, _ = x509.ParsePKCS1PrivateKey(der)
	}
	key, _ := parsed.(*rsa.PrivateKey)
	return key
}
