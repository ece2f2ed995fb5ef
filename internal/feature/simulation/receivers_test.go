package simulation_test

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"testing"
	"time"

	"gopush/internal/message"
)

// No request leaves the test, because receivers replaces the network.
const (
	webhookHost = "backend.test"
	pushHost    = "push.test"
)

// receivers is the http.RoundTripper through which a process reaches the backend and the push
// service.
type receivers struct{ p *process }

func (rs receivers) RoundTrip(r *http.Request) (*http.Response, error) {
	began := time.Now()
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	if r.URL.Host == webhookHost {
		_, err = call(r.Context(), rs.p, toWebhook, "POST", func(fate) (any, error) { return nil, rs.p.w.receiveEvents(rs.p, body) })
	} else {
		_, err = call(r.Context(), rs.p, toPushService, "POST "+r.URL.Path, func(fate) (any, error) {
			return nil, rs.p.w.receiveNotification(rs.p, path.Base(r.URL.Path), body, began)
		})
	}
	switch err {
	case nil:
		return &http.Response{StatusCode: http.StatusCreated, Body: http.NoBody}, nil
	case errRefused:
		return &http.Response{StatusCode: http.StatusServiceUnavailable, Body: http.NoBody}, nil
	}
	return nil, err
}

type webhookRequest struct{ Events []event }

func (w *world) receiveEvents(from *process, body []byte) error {
	var request webhookRequest
	if err := json.Unmarshal(body, &request); err != nil {
		return err
	}
	w.logf("the backend gets %d events from %s, beginning with %s", len(request.Events), from.name, request.Events[0].ID)
	w.locked(func() { w.history.requests = append(w.history.requests, request) })
	return nil
}

// notification is a request that the push service has accepted.
type notification struct {
	messageName
	user, device string
	began        time.Time
}

// Each member has both kinds of device.
const (
	inBrowser = "in the browser"
	onPhone   = "on the phone"
)

func (w *world) receiveNotification(from *process, user string, body []byte, began time.Time) error {
	text, err := w.browser.decrypt(body)
	if err != nil {
		return err
	}
	var content struct{ Key, ID string }
	if err := json.Unmarshal(text, &content); err != nil {
		return err
	}
	id, _ := message.ParseID(content.ID)
	w.noteNotification(from, notification{messageName{content.Key, id}, user, inBrowser, began})
	return nil
}

func (w *world) noteNotification(from *process, n notification) {
	w.logf("%s is notified of %v %s by %s", n.user, n.messageName, n.device, from.name)
	w.locked(func() { w.history.notifications = append(w.history.notifications, n) })
}

// browser has the keys that all subscriptions share.
type browser struct {
	key  *ecdh.PrivateKey
	auth [16]byte
}

func newBrowser(t *testing.T) *browser {
	key, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return &browser{key: key}
}

// subscription returns the JSON of a PushSubscription whose endpoint names user.
func (b *browser) subscription(user string) string {
	encode := base64.RawURLEncoding.EncodeToString
	return fmt.Sprintf(`{"endpoint":"https://%s/%s","keys":{"p256dh":%q,"auth":%q}}`, pushHost, user, encode(b.key.PublicKey().Bytes()), encode(b.auth[:]))
}

// decrypt implements RFC 8291, section 3.4.
func (b *browser) decrypt(body []byte) ([]byte, error) {
	salt, senderBytes, record := body[:16], body[21:86], body[86:]
	sender, err := ecdh.P256().NewPublicKey(senderBytes)
	if err != nil {
		return nil, err
	}
	// The following calls fail only for arguments of the wrong kind or length.
	shared, _ := b.key.ECDH(sender)
	secret, _ := hkdf.Key(sha256.New, shared, b.auth[:], "WebPush: info\x00"+string(b.key.PublicKey().Bytes())+string(senderBytes), 32)
	key, _ := hkdf.Key(sha256.New, secret, salt, "Content-Encoding: aes128gcm\x00", 16)
	nonce, _ := hkdf.Key(sha256.New, secret, salt, "Content-Encoding: nonce\x00", 12)
	block, _ := aes.NewCipher(key)
	gcm, _ := cipher.NewGCM(block)
	text, err := gcm.Open(nil, nonce, record, nil)
	if err != nil {
		return nil, err
	}
	return text[:len(text)-1], nil // The last byte marks the last record.
}
