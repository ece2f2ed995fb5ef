package measure

import (
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// pushService is a mock of a Web Push service on loopback, with HTTP/2 and TLS. It accepts every
// notification, and counts them for each browser.
type pushService struct {
	address  string
	dir      string // has the certificate
	keys     string // the member "keys" of every subscription
	isAPNs   bool   // the node treats the service as APNs
	received []atomic.Int32
	reached  atomic.Int64 // the number of browsers with at least one notification
	server   http.Server
	serving  sync.WaitGroup
}

func startPushService(browsers int) (*pushService, error) {
	key, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	encode := base64.RawURLEncoding.EncodeToString
	s := &pushService{received: make([]atomic.Int32, browsers)}
	s.keys = fmt.Sprintf(`{"p256dh":%q,"auth":%q}`, encode(key.PublicKey().Bytes()), encode(make([]byte, 16)))
	if s.dir, err = os.MkdirTemp("", "gopush-bench-"); err != nil {
		return nil, err
	}
	var listener net.Listener
	err = writeCertificate(s.dir)
	if err == nil {
		listener, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		s.close()
		return nil, err
	}
	s.address, s.server.Handler, s.server.ErrorLog = listener.Addr().String(), s, log.New(io.Discard, "", 0)
	s.serving.Go(func() {
		_ = s.server.ServeTLS(listener, filepath.Join(s.dir, "cert.pem"), filepath.Join(s.dir, "key.pem")) // It ends with close.
	})
	return s, nil
}

func (s *pushService) close() {
	s.server.Close()
	s.serving.Wait()
	os.RemoveAll(s.dir)
}

// nodeFlags returns the flags that make a node send to s.
func (s *pushService) nodeFlags() []string {
	if s.isAPNs {
		const app = `[{"name":"ios","service":"apns","url":"https://%s","key_file":%q,"key_id":"ABC123DEFG","team_id":"DEF123GHIJ","topic":"com.example.app"}]`
		return []string{"--phone-app", fmt.Sprintf(app, s.address, filepath.Join(s.dir, "key.pem")), "--webpush.tls-ca", filepath.Join(s.dir, "cert.pem")}
	}
	return []string{"--webpush.contact", "mailto:bench@example.com", "--webpush.services", s.address, "--webpush.tls-ca", filepath.Join(s.dir, "cert.pem")}
}

// subscription returns the JSON of a browser's subscription. Its path is about as long as that of a
// real service.
func (s *pushService) subscription(browser int) []byte {
	if s.isAPNs {
		return fmt.Appendf(nil, `{"app":"ios","token":"%064d"}`, browser)
	}
	return fmt.Appendf(nil, `{"endpoint":"https://%s/%0160d","keys":%s}`, s.address, browser, s.keys)
}

// ServeHTTP implements http.Handler.
func (s *pushService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	browser, err := strconv.Atoi(filepath.Base(r.URL.Path))
	size, bodyErr := io.Copy(io.Discard, r.Body)
	if err != nil || bodyErr != nil || size == 0 || browser < 0 || browser >= len(s.received) {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	if s.received[browser].Add(1) == 1 {
		s.reached.Add(1)
	}
}

// maxNotificationPause is the time without a notification after which the others count as lost. The
// first one comes only when the node has decided whom to wake.
const maxNotificationPause = 12 * replyTimeout

// await returns when every browser has had a notification, or none has come for too long.
func (s *pushService) await(ctx context.Context) error {
	_, err := awaitZero(ctx, 20*time.Millisecond, maxNotificationPause, func() (int, error) { return len(s.received) - int(s.reached.Load()), nil })
	return err
}

// tally compares the notifications so far with one for each browser.
func (s *pushService) tally() (sum Tally) {
	for i := range s.received {
		sum.add(stream{messages: 1}.compare(int(s.received[i].Load())))
	}
	return sum
}
