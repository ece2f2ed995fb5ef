// Package phonemock imitates APNs, FCM with Google's OAuth, and Expo, on loopback. It follows the
// vendors' documentation, and shares no code with the node. Wrong credentials get the service's own
// error. A request that no settings could excuse is also recorded as a violation.
package phonemock

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// These are the only accounts that the services know.
const (
	KeyID       = "ABC123DEFG"
	TeamID      = "DEF123GHIJ"
	Topic       = "com.example.shop"
	Project     = "example-shop"
	Account     = "sender@example-shop.test"
	AccessToken = "access-of-the-mock"
)

const maxPayloadBytes = 4096

// Token returns a valid token for the app ios, android or expo. It depends only on the arguments.
func Token(app, name string) string {
	hash := sha256.Sum256([]byte(app + name))
	switch app {
	case "android":
		return fmt.Sprintf("%x:APA91b%x", hash[:11], hash)
	case "expo":
		return fmt.Sprintf("ExponentPushToken[%x]", hash[:11])
	}
	return fmt.Sprintf("%x", hash)
}

// A Notification is a valid request to one of the services.
type Notification struct {
	App, Token           string
	Title, Body, Key, ID string
	CollapseID           string
	Badge                *int
	Header               http.Header
	JSON                 string // the body of the request
	Time                 time.Time
	IsAccepted           bool // false if the answer, or Expo's receipt, is an error
}

// failure is an error of a service. The zero value means success.
type failure struct {
	status    int
	reason    string
	since     time.Time
	inReceipt bool
}

// Services is one HTTPS server for all services. It is safe for concurrent use.
type Services struct {
	URL                                 string
	CAFile, AppleKeyFile, GoogleKeyFile string
	AppleKey                            *ecdsa.PrivateKey
	GoogleKey                           *rsa.PrivateKey

	server *httptest.Server

	mu           sync.Mutex
	received     []Notification
	byToken      map[string][]Notification
	violations   []error
	failures     map[string]failure   // by token
	appleJWTs    map[string]time.Time // when each verified JWT was issued
	connJWTs     map[string]string    // the last JWT of each connection to APNs
	accessTokens map[string]bool
	receipts     map[string]object // by ticket
	beforeAnswer func(Notification)
}

type object = map[string]any

// googleKey is shared, because generating it is slow.
var googleKey = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 2048) })

// Start starts the services, and writes their files into dir. Without a certificate, the server has
// that of package httptest.
func Start(dir string, certificate ...tls.Certificate) (s *Services, err error) {
	s = &Services{
		CAFile: filepath.Join(dir, "phones.pem"), AppleKeyFile: filepath.Join(dir, "AuthKey_"+KeyID+".p8"), GoogleKeyFile: filepath.Join(dir, "service-account.json"),
		byToken: map[string][]Notification{}, failures: map[string]failure{}, appleJWTs: map[string]time.Time{}, connJWTs: map[string]string{},
		accessTokens: map[string]bool{}, receipts: map[string]object{}, beforeAnswer: func(Notification) {},
	}
	if s.AppleKey, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return nil, err
	}
	if s.GoogleKey, err = googleKey(); err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.Handle("POST /3/device/{token}", s.handle(s.serveAPNs))
	mux.Handle("POST /token", s.handle(s.serveOAuth))
	mux.Handle("POST /v1/projects/{project}/messages:send", s.handle(s.serveFCM))
	mux.Handle("POST /--/api/v2/push/{call}", s.handle(s.serveExpo))
	s.server = httptest.NewUnstartedServer(mux)
	s.server.TLS, s.server.EnableHTTP2 = &tls.Config{Certificates: certificate, NextProtos: []string{"h2", "http/1.1"}}, true
	s.server.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.URL = "https://" + s.server.Listener.Addr().String()
	s.server.StartTLS()
	if err := s.writeFiles(); err != nil {
		s.server.Close()
		return nil, err
	}
	return s, nil
}

func (s *Services) writeFiles() error {
	encodeKey := func(key any) []byte {
		der, _ := x509.MarshalPKCS8PrivateKey(key) // It supports both kinds of key.
		return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	}
	account, err := json.MarshalIndent(object{
		"type": "service_account", "project_id": Project, "private_key_id": "1", "private_key": string(encodeKey(s.GoogleKey)),
		"client_email": Account, "token_uri": s.URL + "/token", "universe_domain": "googleapis.com",
	}, "", "  ")
	return errors.Join(err, os.WriteFile(s.GoogleKeyFile, account, 0o600), os.WriteFile(s.AppleKeyFile, encodeKey(s.AppleKey), 0o600),
		os.WriteFile(s.CAFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.server.Certificate().Raw}), 0o600))
}

// Close stops the services, and returns the violations.
func (s *Services) Close() error {
	s.server.CloseClientConnections()
	s.server.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(s.violations...)
}

// Apps returns a value of the setting phone_app with the apps ios, android and expo. Each app also
// gets the given JSON members, such as `"badge":true`.
func (s *Services) Apps(members ...string) string {
	shared := fmt.Sprintf(`"url":%q`, s.URL)
	for _, member := range members {
		shared += "," + member
	}
	return fmt.Sprintf(`[{"name":"ios","service":"apns","key_file":%q,"key_id":%q,"team_id":%q,"topic":%q,%s},`, s.AppleKeyFile, KeyID, TeamID, Topic, shared) +
		fmt.Sprintf(`{"name":"android","service":"fcm","key_file":%q,%s},`, s.GoogleKeyFile, shared) +
		fmt.Sprintf(`{"name":"expo","service":"expo","key":%q,"receipt_delay":"1s",%s}]`, AccessToken, shared)
}

// Received returns the notifications so far, whatever the services have answered.
func (s *Services) Received() []Notification {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.received)
}

// For is like Received, but returns only the notifications for one token.
func (s *Services) For(token string) []Notification {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.byToken[token])
}

// Fail makes the service answer requests for a token with an error in its own format. For Expo, the
// status 200 puts the error into the ticket.
func (s *Services) Fail(token string, status int, reason string) {
	s.setFailure(token, failure{status: status, reason: reason, since: time.Now()})
}

// FailReceipt makes Expo accept requests for a token, and report an error in their receipts.
func (s *Services) FailReceipt(token, reason string) {
	s.setFailure(token, failure{status: http.StatusOK, reason: reason, inReceipt: true})
}

// Unregister makes a token dead from now on.
func (s *Services) Unregister(token string) {
	switch {
	case appleToken.MatchString(token):
		s.Fail(token, http.StatusGone, "Unregistered")
	case expoToken.MatchString(token):
		s.Fail(token, http.StatusOK, "DeviceNotRegistered")
	default:
		s.Fail(token, http.StatusNotFound, "UNREGISTERED")
	}
}

// Recover makes the service accept a token again.
func (s *Services) Recover(token string) { s.setFailure(token, failure{}) }

func (s *Services) setFailure(token string, f failure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures[token] = f
}

// BeforeAnswer sets a function that is called for each notification, and may delay its answer.
func (s *Services) BeforeAnswer(f func(Notification)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beforeAnswer = f
}

// handle calls serve with s.mu held. Its answer is nil, a value for JSON, or a violation.
func (s *Services) handle(serve func(r *http.Request, body []byte) (status int, answer any)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // The sender was killed, or has withdrawn the request.
		}
		s.mu.Lock()
		before := len(s.received)
		status, answer := serve(r, body)
		if err, ok := answer.(error); ok {
			s.violations = append(s.violations, fmt.Errorf("%s with %s: %w", r.Pattern, body, err))
		}
		added, beforeAnswer := s.received[before:], s.beforeAnswer
		s.mu.Unlock()
		for _, n := range added {
			beforeAnswer(n)
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		if answer != nil {
			_ = json.NewEncoder(w).Encode(answer) // The sender may have left.
		}
	}
}

// record completes and stores n, and returns how to answer it. The caller holds s.mu.
func (s *Services) record(n Notification, r *http.Request, body []byte) failure {
	f := s.failures[n.Token]
	n.Header, n.JSON, n.Time, n.IsAccepted = r.Header, string(body), time.Now(), f.status == 0
	s.received, s.byToken[n.Token] = append(s.received, n), append(s.byToken[n.Token], n)
	return f
}

// decodeStrictly is like json.Unmarshal, but refuses unknown members.
func decodeStrictly(body []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	return decoder.Decode(into)
}

// require returns an error that names the rule, unless it is kept.
func require(isKept bool, rule string) error {
	if isKept {
		return nil
	}
	return errors.New(rule)
}

func isOneOf(value string, allowed ...string) bool { return slices.Contains(allowed, value) }
