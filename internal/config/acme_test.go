package config_test

import (
	"strings"
	"testing"

	"gopush/internal/config"
)

func TestACMEMistakes(t *testing.T) {
	t.Parallel()
	const public, directory = "--public=127.0.0.1:0?acme=", " --acme-directory=https://ca.test/dir"
	for flags, want := range map[string]string{
		public + directory:                                 "acme needs one host name",
		public + "*.a.test" + directory:                    "acme needs one host name",
		public + "192.0.2.1" + directory:                   "acme needs one host name",
		public + "https://a.test" + directory:              "acme needs one host name",
		public + "a.test&acme=b.test" + directory:          "acme needs one host name",
		public + "a.test&tls_client_ca=ca.pem" + directory: "acme is only for public addresses",
		"--admin=127.0.0.1:0?acme=a.test" + directory:      "acme is only for public addresses",
		public + "a.test --store=memory" + directory:       "acme needs a durable store",
		public + "a.test":                                  "acme needs acme_directory",
		public + "a.test --acme-directory=http://ca.test":  "must be the https:// URL",
	} {
		if _, err := config.Load(strings.Fields(flags), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Load(%s) returns %v, want %q", flags, err, want)
		}
	}
}

func TestACMEDomainIsNormalized(t *testing.T) {
	t.Parallel()
	var a config.Address
	if err := a.UnmarshalText([]byte(":443?acme=Bücher.Test.")); err != nil || a.String() != ":443?acme=xn--bcher-kva.test" {
		t.Errorf("the address is %v with the error %v", a, err)
	}
}
