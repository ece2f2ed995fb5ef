package provider

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"

	"gopush/internal/base/outbound"
)

// Config has the settings of an app, which package config has validated.
type Config struct {
	Name    string
	Service string // apns, fcm or expo
	URL     string // replaces the address of the service; may be empty
	Badge   bool
	// FallbackTitle and FallbackBody are shown for a message that has no text. Both may be empty.
	FallbackTitle, FallbackBody string

	// APNs and FCM need a key. The issuer is Apple's team ID, or the address of a service account.
	Key           crypto.Signer
	KeyID, Issuer string

	Topic   string // APNs
	Sandbox bool   // APNs

	Project, TokenURL string // FCM

	AccessToken  string        // Expo; may be empty
	ReceiptDelay time.Duration // Expo; 0 means 15 minutes

	Roots     *x509.CertPool // if nil, those of the system are used
	UserAgent string
}

// fingerprint returns a hash of the settings, which is the same on all nodes.
func (c Config) fingerprint() string {
	var public []byte
	if c.Key != nil {
		public, _ = x509.MarshalPKIXPublicKey(c.Key.Public()) // It supports both kinds of key.
	}
	c.Key, c.Roots, c.UserAgent = nil, nil, ""
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(public, "%#v", c)))
}

// An App is the Provider for one app on phones. It has its own connections, credentials and rate.
type App struct {
	Provider
	Name, Service string
	Badge         bool   // the badge follows the unread count
	Fingerprint   string // changes whenever a setting of the app does
	// ReceiptDelay is how long the caller should wait before it passes a ticket to Receipts.
	ReceiptDelay time.Duration

	clients []*http.Client
}

// NewApp returns an App. It connects only when it is used.
func NewApp(cfg Config) (*App, error) {
	a := &App{Name: cfg.Name, Service: cfg.Service, Badge: cfg.Badge, Fingerprint: cfg.fingerprint(), ReceiptDelay: cmp.Or(cfg.ReceiptDelay, 15*time.Minute)}
	cfg.URL = strings.TrimRight(cfg.URL, "/")
	network := outbound.Config{Roots: cfg.Roots, UseProxy: true, MaxIdleConns: 128}
	newClient := func() *http.Client {
		client := outbound.NewClient(network)
		a.clients = append(a.clients, client)
		return client
	}
	switch cfg.Service {
	case "apns":
		// Apple treats frequent new connections as an attack.
		network.SingleConn, network.IdleTimeout = true, 6*time.Hour
		a.Provider = newAPNs(cfg, newClient())
	case "fcm":
		a.Provider = newFCM(cfg, newClient())
	case "expo":
		network.MaxConns = 6 // as in Expo's SDK
		a.Provider = newExpo(cfg, expoClients{newClient(), newClient(), newClient()})
	default:
		return nil, fmt.Errorf("the service %q is unknown", cfg.Service)
	}
	return a, nil
}

// Close closes the unused connections. Requests in progress continue.
func (a *App) Close() {
	for _, client := range a.clients {
		client.CloseIdleConnections()
	}
}

// maxTokenBytes is about ten times the length of today's longest tokens.
const maxTokenBytes = 2048

var (
	apnsToken = regexp.MustCompile(`^([0-9a-f]{2})+$`)
	fcmToken  = regexp.MustCompile(`^[\w:.+/=-]+$`)
	expoToken = regexp.MustCompile(`^(Expo(nent)?PushToken\[[\w:.+/=-]+\]|\w{8}(-\w{4}){3}-\w{12})$`)
	// missingValue matches what programming languages print for a variable that has no value.
	missingValue = regexp.MustCompile(`(?i)^(null|undefined|nil|none|nan|false|true|0)$`)
)

var errMissingToken = errors.New(`the token is a word such as "null" or "undefined"; register the phone after it has got its token`)

// NormalizeToken returns the one spelling of a token that is stored, or an error if the app's
// service cannot have issued the token. The error does not contain the token.
func (a *App) NormalizeToken(token string) (string, error) {
	token = strings.TrimSpace(token)
	if missingValue.MatchString(token) {
		return "", errMissingToken
	}
	syntax, want := fcmToken, "a registration token of Firebase"
	switch a.Service {
	case "apns":
		// Older apps have stored the description of NSData, such as <0a1b2c3d 4e5f6a7b>.
		token = strings.ToLower(strings.ReplaceAll(strings.Trim(token, "<>"), " ", ""))
		syntax, want = apnsToken, "the bytes of Apple's device token in hexadecimal"
	case "expo":
		syntax, want = expoToken, "the result of getExpoPushTokenAsync, such as ExponentPushToken[…]"
	}
	if len(token) > maxTokenBytes || !syntax.MatchString(token) {
		return "", fmt.Errorf("a token of the app %q must be %s, and have at most %d bytes", a.Name, want, maxTokenBytes)
	}
	return token, nil
}

const serviceRemedy = "Check the app's setting service, and that the app registers the token of that service."

// NewRequest implements Provider. It holds back a token that was registered while the app had
// another service, because the present service could report it as dead.
func (a *App) NewRequest(ctx context.Context, n *Notification) (*http.Request, error) {
	_, err := a.NormalizeToken(n.Token)
	if errors.Is(err, errMissingToken) { // Old data may have such tokens.
		return nil, unsentError{Answer{Outcome: Gone, Err: err}}
	}
	if err != nil {
		answer := Unsent(errors.New("the token belongs to another service"))
		answer.setMismatch(mismatchWait, serviceRemedy)
		return nil, unsentError{answer}
	}
	return a.Provider.NewRequest(ctx, n)
}

// newPost returns a request with a JSON body. The bearer token may be empty.
func (c *Config) newPost(ctx context.Context, url, bearer string, body []byte) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, outbound.WithoutURL(err)
	}
	// The nil header is not sent. It lets net/http repeat the request if the service has just
	// closed an idle connection.
	r.Header = http.Header{"Content-Type": {"application/json"}, "User-Agent": {c.UserAgent}, "Idempotency-Key": nil}
	if bearer != "" {
		r.Header.Set("Authorization", "Bearer "+bearer)
	}
	return r, nil
}
