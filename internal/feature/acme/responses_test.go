package acme

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddyserver/certmagic"
)

// refusingCA creates accounts, asks for the renewal of every certificate, and refuses all orders.
type refusingCA struct {
	status           int
	problem          string
	accounts, orders atomic.Int32
}

func (ca *refusingCA) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Replay-Nonce", rand.Text())
	w.Header().Set("Content-Type", "application/json")
	switch base := "http://" + r.Host; r.URL.Path {
	case "/":
		fmt.Fprintf(w, `{"newNonce":"%s/","newAccount":"%[1]s/account","newOrder":"%[1]s/order","renewalInfo":"%[1]s/info"}`, base)
	case "/account":
		w.Header().Set("Location", fmt.Sprint(base, "/account/", ca.accounts.Add(1)))
		fmt.Fprint(w, `{"status":"valid"}`)
	case "/order":
		ca.orders.Add(1)
		w.Header().Set("Content-Type", "application/problem+json")
		w.Header().Set("Retry-After", "7200")
		w.WriteHeader(ca.status)
		fmt.Fprintf(w, `{"type":"urn:ietf:params:acme:error:%s"}`, ca.problem)
	default:
		fmt.Fprint(w, `{"suggestedWindow":{"start":"2020-01-01T00:00:00Z","end":"2020-01-02T00:00:00Z"}}`)
	}
}

func (ca *refusingCA) open(t *testing.T) *Manager {
	server := httptest.NewServer(ca)
	t.Cleanup(server.Close)
	return Open(t.Context(), Config{Domain: "push.gopush.test", Directory: server.URL, Items: newItems(t), Log: slog.New(slog.DiscardHandler)})
}

func TestNextAttemptWaitsAsLongAsTheCAAsks(t *testing.T) {
	ca := &refusingCA{status: http.StatusTooManyRequests, problem: "rateLimited"}
	if r := ca.open(t).nextRecord(t.Context()); r.retryDelay() != 2*time.Hour || ca.accounts.Load() != 1 {
		t.Errorf("after %q, the delay is %v with %d accounts, want 2h and 1", r.Failure, r.retryDelay(), ca.accounts.Load())
	}
}

func TestRefusedAccountIsReplacedOnce(t *testing.T) {
	ca := &refusingCA{status: http.StatusForbidden, problem: "unauthorized"}
	if r := ca.open(t).nextRecord(t.Context()); !strings.Contains(r.Failure, "new account") || ca.accounts.Load() != 2 {
		t.Errorf("the failure is %q with %d accounts, want advice about the account and 2", r.Failure, ca.accounts.Load())
	}
}

func TestMissingRenewalInfoIsRequestedAgain(t *testing.T) {
	ca := &refusingCA{status: http.StatusTooManyRequests, problem: "rateLimited"}
	m := ca.open(t)
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	keyText, _ := certmagic.PEMEncodePrivateKey(key)
	leaf := &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{m.cfg.Domain}, AuthorityKeyId: []byte{1},
		NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 3, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, leaf, leaf, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	issuer, names := (&certmagic.ACMEIssuer{CA: m.cfg.Directory}).IssuerKey(), certmagic.StorageKeys
	// The first CA offers no renewal information, and the second has failed to send it.
	for wantOrders, order := range []string{`{}`, `{"renewal_info":{}}`} {
		m.use(record{Files: map[string]string{
			names.SiteCert(issuer, m.cfg.Domain):       string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
			names.SitePrivateKey(issuer, m.cfg.Domain): string(keyText),
			names.SiteMeta(issuer, m.cfg.Domain):       fmt.Sprintf(`{"sans":[%q],"issuer_data":%s}`, m.cfg.Domain, order),
		}})
		if r := m.nextRecord(t.Context()); int(ca.orders.Load()) != wantOrders {
			t.Errorf("with %s, the CA gets %d orders (%s), want %d", order, ca.orders.Load(), r.Failure, wantOrders)
		}
	}
}
