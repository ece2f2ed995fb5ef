package config

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"
)

// ReadPEM reads a file with certificates or keys, in any encoding that other secrets may have.
// Files that were concatenated may each have a byte-order mark.
func ReadPEM(file string) ([]byte, error) {
	_, text, err := readRawAndText(file)
	return bytes.ReplaceAll(text, []byte("\ufeff"), nil), err
}

// LoadPair is like tls.LoadX509KeyPair, but its errors explain what is wrong with the files.
func LoadPair(certificate, key string) (tls.Certificate, error) {
	certificateText, err := ReadPEM(certificate)
	if err != nil {
		return tls.Certificate{}, err
	}
	keyText, err := ReadPEM(key)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(certificateText, keyText)
	if err == nil {
		return pair, nil
	}
	for _, file := range []string{certificate, key} {
		if problem := diagnosePEM(file); problem != "" {
			return pair, fmt.Errorf("%w; %s", err, problem)
		}
	}
	if strings.Contains(err.Error(), "does not match") {
		err = fmt.Errorf("%w: the first certificate in %s must belong to the private key, and the CA certificates must follow it", err, certificate)
	}
	return pair, err
}

// LoadCAs returns the certificates in a PEM file. The error says what is wrong with the file.
func LoadCAs(file string) (*x509.CertPool, error) {
	text, err := ReadPEM(file)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, missingPEMError("certificate", file)
	}
	return pool, nil
}

// missingPEMError returns the error for a file that contains no PEM block of the given kind.
func missingPEMError(kind, file string) error {
	text := "no " + kind + " (PEM) is in " + file
	if problem := diagnosePEM(file); problem != "" {
		text += "; " + problem
	}
	return errors.New(text)
}

// diagnosePEM explains why a PEM file cannot be used or is only partly readable. It returns "" if
// it finds no problem or cannot read the file.
func diagnosePEM(file string) string {
	text, err := ReadPEM(file)
	if err != nil {
		return ""
	}
	found, encrypted := 0, false
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		encrypted = encrypted || block.Type == "ENCRYPTED PRIVATE KEY" || block.Headers["DEK-Info"] != ""
		found++
	}
	seen := bytes.Count(text, []byte("-----BEGIN"))
	switch {
	case encrypted:
		return file + " has a key with a passphrase, which nobody types when a node starts: remove it with openssl pkey -in FILE -out NEWFILE"
	case bytes.Contains(text, []byte("-----BEGIN PKCS7")):
		return file + " is PKCS #7: convert it with openssl pkcs7 -print_certs -in FILE -out NEWFILE"
	case bytes.Contains(text, []byte("-----BEGIN TRUSTED CERTIFICATE")):
		return file + " has a certificate with openssl's trust settings: convert it with openssl x509 -in FILE -out NEWFILE"
	case seen > 0 && seen == found:
		return ""
	case len(bytes.TrimSpace(text)) == 0:
		return file + " is empty"
	case seen == 0:
		return file + " has no line -----BEGIN …-----: if it is binary (DER or PKCS #12), convert it to PEM with openssl"
	case bytes.Count(text, []byte("-----END")) < seen:
		return fmt.Sprintf("of %d certificates or keys in %s, %d can be read: the file is incomplete, because a line -----END …----- is missing", seen, file, found)
	}
	return fmt.Sprintf("of %d certificates or keys in %s, %d can be read: each -----BEGIN …----- and -----END …----- needs a line of its own, without spaces or quotation marks before it", seen, file, found)
}

// pemWarnings returns warnings about PEM files that can be read only in part or not at all, and
// about the flaws of the listeners' certificates.
func (c Config) pemWarnings() (found Mistakes) {
	add := func(setting, file string) {
		if file == "" {
			return
		}
		if problem := diagnosePEM(file); problem != "" {
			found = append(found, Mistake{Setting: setting, Text: problem})
		}
	}
	for _, kind := range c.listeners() {
		for _, a := range kind.addresses {
			for _, flaw := range CheckCertificates(a, CertificateCheck{}).Flaws(time.Now()) {
				found = append(found, Mistake{Setting: kind.name, Text: flaw})
			}
		}
	}
	for _, s := range settings() {
		if file, ok := s.value(&c).Interface().(string); ok && strings.Contains(s.Tag.Get("help"), "(PEM)") {
			add(s.name, file)
		}
	}
	return found
}
