package config

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"time"
)

// CertificateCheck finds the flaws in an address's certificate files that crypto/tls accepts, but
// that probably lock clients out. None is an error, because a client may pin the certificate, or
// know the intermediate ones.
type CertificateCheck struct {
	file    string
	chain   []*x509.Certificate
	lasting []string // the flaws that do not depend on the time
}

// CheckCertificates reads the certificate files of a. It ignores files that cannot be read.
func CheckCertificates(a Address) CertificateCheck {
	chain, chainFlaw := readCertificates(a.TLSCert)
	if chainFlaw == "" && lacksIssuer(chain) {
		chainFlaw = fmt.Sprintf("%s lacks the intermediate certificate %q, which signed its first one: use the full chain", a.TLSCert, chain[0].Issuer)
	}
	_, caFlaw := readCertificates(a.ClientCA)

	flaws := slices.DeleteFunc([]string{chainFlaw, caFlaw}, func(flaw string) bool { return flaw == "" })
	return CertificateCheck{a.TLSCert, chain, flaws}
}

// Flaws returns the flaws at the given time. It omits the expiry of the first certificate, which
// has its own warning and alert.
func (c CertificateCheck) Flaws(now time.Time) []string {
	flaws := slices.Clone(c.lasting)
	for i, cert := range c.chain {
		if i == 0 && now.After(cert.NotAfter) {
			continue
		}
		if err := CheckValidity(cert, now); err != nil {
			flaws = append(flaws, fmt.Sprintf("in %s, %v", c.file, err))
		}
	}
	return flaws
}

// CheckValidity returns an error if cert is not yet or no longer valid at the given time.
func CheckValidity(cert *x509.Certificate, now time.Time) error {
	switch {
	case now.Before(cert.NotBefore):
		return fmt.Errorf("the certificate %q is not valid before %s", cert.Subject, cert.NotBefore.Format(time.RFC3339))
	case now.After(cert.NotAfter):
		return fmt.Errorf("the certificate %q expired at %s", cert.Subject, cert.NotAfter.Format(time.RFC3339))
	}
	return nil
}

// readCertificates returns the readable certificates of a PEM file, and says why others are not.
func readCertificates(file string) (all []*x509.Certificate, flaw string) {
	text, err := ReadPEM(file)
	if err != nil {
		return nil, ""
	}

	flaw = diagnosePEM(file)
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			flaw = fmt.Sprintf("a certificate in %s is damaged (%v)", file, err)
			continue
		}
		all = append(all, cert)
	}
	return all, flaw
}

// lacksIssuer reports whether clients probably need a certificate that is not in the chain.
func lacksIssuer(chain []*x509.Certificate) bool {
	if len(chain) == 0 || bytes.Equal(chain[0].RawIssuer, chain[0].RawSubject) {
		return false
	}

	leaf := chain[0]
	if len(chain) == 1 {
		// A private root may sign directly. Public CAs never do, and they link to the issuer.
		return len(leaf.IssuingCertificateURL) > 0
	}
	return !slices.ContainsFunc(chain[1:], func(issuer *x509.Certificate) bool {
		return issuer.CheckSignature(leaf.SignatureAlgorithm, leaf.RawTBSCertificate, leaf.Signature) == nil
	})
}
