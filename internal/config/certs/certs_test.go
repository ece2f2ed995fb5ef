package certs

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/config"
)

const day = 24 * time.Hour

// signed is a certificate with its private key, both also as PEM.
type signed struct {
	cert          *x509.Certificate
	key           ed25519.PrivateKey
	text, keyText string
}

// sign returns a certificate that is valid between two times, relative to now. Certificates with
// the same name have the same key. The issuer may be nil.
func sign(t *testing.T, name string, issuer *signed, from, until time.Duration, issuerURL ...string) *signed {
	t.Helper()
	s := &signed{key: ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%32s", name)), cert: &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(until),
		IsCA: true, BasicConstraintsValid: true, IssuingCertificateURL: issuerURL,
	}}
	issuer = cmp.Or(issuer, s)
	der, err := x509.CreateCertificate(rand.Reader, s.cert, issuer.cert, s.key.Public(), issuer.key)
	must(t, err)
	s.cert, err = x509.ParseCertificate(der)
	must(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(s.key)
	must(t, err)

	s.text = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	s.keyText = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// contents holds the texts of an address's files.
type contents struct{ chain, key, clientCA string }

// listener is a watched Certificate with its files.
type listener struct {
	*Certificate
	t      *testing.T
	addr   config.Address
	set    Set
	output strings.Builder
}

func listen(t *testing.T, files contents) *listener {
	dir := t.TempDir()
	l := &listener{t: t, addr: config.Address{TLSCert: filepath.Join(dir, "chain"), TLSKey: filepath.Join(dir, "key"), ClientCA: filepath.Join(dir, "ca")}}
	l.write(files)

	var err error
	l.Certificate, err = Load("public", l.addr, "")
	must(t, err)
	l.set = Set{Metrics: prometheus.NewRegistry(), Log: slog.New(slog.NewTextHandler(&l.output, &slog.HandlerOptions{Level: slog.LevelWarn}))}
	l.set.Add(l.Certificate)
	return l
}

func (l *listener) write(files contents) {
	for path, text := range map[string]string{l.addr.TLSCert: files.chain, l.addr.TLSKey: files.key, l.addr.ClientCA: files.clientCA} {
		must(l.t, os.WriteFile(path+".new", []byte(text), 0o600))
		must(l.t, os.Rename(path+".new", path))
	}
}

func (l *listener) renew(files contents) {
	l.write(files)
	l.refresh()
	l.refresh()
}

func (l *listener) reload(files contents) {
	l.write(files)
	loaded, err := l.ReadFiles(l.addr)
	must(l.t, err)
	l.Use(loaded)
}

// expect checks which certificate is served, and that the status has the problem, or none for "".
func (l *listener) expect(name, problem string) {
	l.t.Helper()
	if got := l.clientConfig(new(tls.ClientHelloInfo)).Certificates[0].Leaf.Subject.CommonName; got != name {
		l.t.Errorf("the certificate %q is served, want %q", got, name)
	}

	got := ""
	if err := errors.Join(l.set.CheckFlaws(), l.set.Err()); err != nil {
		got = err.Error()
	}
	if !strings.Contains(got, problem) || (got == "") != (problem == "") {
		l.t.Errorf("the status has %q, want %q", got, problem)
	}
}

func TestFlawedFilesAreReportedUntilRepaired(t *testing.T) {
	t.Parallel()
	root := sign(t, "root", nil, -day, 90*day)
	middle := sign(t, "middle", root, -day, 90*day)
	old, leaf := sign(t, "old", middle, -day, 90*day), sign(t, "new", middle, -day, 90*day, "http://ca.example/middle")
	chain := leaf.text + middle.text
	with := func(chain string) contents { return contents{chain, leaf.keyText, root.text} }

	for name, tt := range map[string]struct {
		files           contents
		served, problem string
	}{
		"a whole chain":           {with(chain), "new", ""},
		"another order":           {with(leaf.text + root.text + middle.text), "new", ""},
		"the key in the chain":    {with(leaf.keyText + chain), "new", ""},
		"a private root":          {with(sign(t, "new", root, -day, 90*day).text), "new", ""},
		"a file that is cut off":  {with(chain[:len(chain)-90]), "new", "is incomplete"},
		"a lost line":             {with(leaf.text + strings.Join(slices.Delete(strings.Split(middle.text, "\n"), 3, 4), "\n")), "new", "is damaged"},
		"no intermediate":         {with(leaf.text), "new", "lacks the intermediate"},
		"a wrong intermediate":    {with(leaf.text + sign(t, "former", root, -day, day).text), "new", "lacks the intermediate"},
		"an expired intermediate": {with(leaf.text + sign(t, "middle", root, -2*day, -day).text), "new", "expired at"},
		"CAs without a line end":  {contents{chain, leaf.keyText, root.text + strings.TrimSpace(middle.text) + old.text}, "new", "can be read"},
		"an early certificate":    {with(sign(t, "new", root, day, 90*day).text), "old", "not valid before"},
		"an expired certificate":  {with(sign(t, "new", root, -2*day, -day).text), "old", "expired at"},
	} {
		t.Run(name, func(t *testing.T) {
			if tt.served == "new" {
				listen(t, tt.files).expect("new", tt.problem)
			}
			for _, change := range []func(*listener, contents){(*listener).renew, (*listener).reload} {
				l := listen(t, contents{old.text + middle.text, old.keyText, root.text})
				change(l, tt.files)
				l.expect(tt.served, tt.problem)
				logged := l.output.String()
				if !strings.Contains(logged, tt.problem) || (logged == "") != (tt.problem == "") {
					t.Errorf("the log has %q, want %q", logged, tt.problem)
				}

				l.refresh()
				change(l, with(chain))
				l.expect("new", "")
				if got := l.output.String(); got != logged {
					t.Errorf("the log has further warnings: %s", got[len(logged):])
				}
			}
		})
	}
}

// The certificates of a private CA rarely link to their issuer.
func TestRenewalThatLosesItsIntermediateIsReported(t *testing.T) {
	t.Parallel()
	root := sign(t, "root", nil, -day, day)
	for problem, issuer := range map[string]*signed{"": root, "lacks the intermediate": sign(t, "middle", root, -day, day)} {
		old, leaf := sign(t, "old", issuer, -day, day), sign(t, "new", issuer, -day, day)
		l := listen(t, contents{old.text + issuer.text, old.keyText, root.text})
		alone := contents{leaf.text, leaf.keyText, root.text}

		l.renew(alone)
		l.expect("new", problem)
		l.reload(alone)
		l.expect("new", problem)
	}
}

func TestUnloadableFilesChangeNothing(t *testing.T) {
	t.Parallel()
	old, leaf := sign(t, "old", nil, -day, day), sign(t, "new", nil, -day, day)
	l := listen(t, contents{old.text, old.keyText, old.text})
	for problem, files := range map[string]contents{
		"does not match": {leaf.text, old.keyText, old.text},
		"is empty":       {"", leaf.keyText, old.text},
		"tls_client_ca":  {leaf.text, leaf.keyText, "text"},
	} {
		l.renew(files)
		l.expect("old", problem)
	}

	l.renew(contents{leaf.text, leaf.keyText, old.text})
	l.expect("new", "")
}

func TestEarlyCertificateWaitsOnlyWhileThatHelps(t *testing.T) {
	t.Parallel()
	for problem, tt := range map[string]struct{ oldEnds, newBegins time.Duration }{"": {3 * day, day}, "not valid before": {day, 3 * day}} {
		synctest.Test(t, func(t *testing.T) {
			old, leaf := sign(t, "old", nil, -day, tt.oldEnds), sign(t, "new", nil, tt.newBegins, 90*day)
			l := listen(t, contents{old.text, old.keyText, old.text})
			l.renew(contents{leaf.text, leaf.keyText, leaf.text})
			l.expect("old", "not valid before")
			if l.Current().Trusts([]*x509.Certificate{old.cert}) {
				t.Error("a removed CA is still trusted")
			}

			time.Sleep(2 * day)
			l.refresh()
			l.expect("new", problem)
		})
	}
}
