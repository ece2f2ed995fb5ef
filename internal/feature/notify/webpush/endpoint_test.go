package webpush

import (
	"crypto/x509"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"gopush/internal/feature/notify/provider"
)

// The names and addresses in this file are only parsed. Requests go to the tests' own servers.

func TestEndpointMustBeOfAnAllowedService(t *testing.T) {
	t.Parallel()
	services := parseServices([]string{"well-known", "Push.Example:8443", "own.example:443", "[::1]:9", "*.sub.example", "a.sub.example"})
	for text, want := range map[string]string{
		"https://fcm.googleapis.com/fcm/send/a:b":             "fcm.googleapis.com",
		"HTTPS://FCM.googleapis.com:443/x":                    "fcm.googleapis.com",
		"https://updates.push.services.mozilla.com/wpush/v2/": "updates.push.services.mozilla.com",
		"https://web.push.apple.com/Q":                        "*.push.apple.com",
		"https://wns2-par02p.notify.windows.com/w/?token=%2b": "*.notify.windows.com",
		"https://push.example:8443/x":                         "push.example:8443",
		"https://own.example/x":                               "own.example",
		"https://[::1]:9/x":                                   "[::1]:9",
		"https://a.sub.example/x":                             "a.sub.example",
		"https://b.a.sub.example/x":                           "*.sub.example",
	} {
		if got, err := services.parseEndpoint(text); err != nil || got.service != want {
			t.Errorf("%s is of the service %q, %v, want %q", text, got.service, err, want)
		}
	}
	for _, text := range []string{
		"", "https://", "https:own.example", "https:/own.example", "//own.example/", "http://own.example/", "wss://own.example/", " https://own.example/",
		"httpx://own.example/", "gopher:/own.example", "a://b",
		"https://u@own.example/", "https://@own.example/", "https://own.example@other.example/", `https://own.example\@other.example/`,
		"https://other.example#@own.example/", "https://other.example?own.example", "https://other.example/own.example", "https://own.example/#x",
		"https://own.example.other.example/", "https://xown.example/", "https://x.own.example/", "https://own.example./",
		"https://own.example:8443/", "https://own.example:/", "https://own.example:0443/", "https://own.example:443:443/", "https://push.example/",
		"https://sub.example/", "https://.sub.example/", "https://xsub.example/", "https://a..sub.example/", "https://*.sub.example/", "https://b.sub.example:1/",
		"https://\u212a.sub.example/", "https://%E2%84%AA.sub.example/", "https://[::1%25.sub.example]/", "https://[::1]/", "https://[own.example]/",
		"https://own.example/a b", "https://own.example/\r\nX: y", "https://own.example/" + strings.Repeat("x", maxEndpointBytes),
	} {
		if got, err := services.parseEndpoint(text); err == nil {
			t.Errorf("%.60q is accepted as %+v", text, got)
		}
	}
}

func FuzzEndpoint(f *testing.F) {
	f.Add("https://a.sub.example/x?y")
	f.Add("HTTPS://own.example:443")
	services := parseServices([]string{"own.example", "*.sub.example"})
	allowed := regexp.MustCompile(`^https://(own\.example|([a-z0-9-]+\.)+sub\.example)($|[/?])`)
	f.Fuzz(func(t *testing.T, text string) {
		if to, err := services.parseEndpoint(text); err == nil && !allowed.MatchString(to.url) {
			t.Errorf("%q is accepted as %q", text, to.url)
		}
	})
}

func TestOnlyListedHostsMayHavePrivateAddresses(t *testing.T) {
	t.Parallel()
	public := "8.8.8.8 [2607:f8b0::1] [::ffff:8.8.8.8] [64:ff9b::808:808]"
	private := "127.0.0.1 0.0.0.0 0.1.2.3 10.0.0.1 172.16.0.1 192.168.0.1 169.254.0.1 100.64.0.1 192.0.0.1 198.18.0.1 224.0.0.1 255.255.255.255 " +
		"[::] [::1] [fe80::1%eth0] [fd00::1] [fec0::1] [ff02::1] [::ffff:127.0.0.1] [::7f00:1] [64:ff9b::a00:1] [64:ff9b:1::1] [2002:7f00:1::] [2001::1] name"
	for _, service := range parseServices([]string{"well-known", "*.sub.example", "own.example"}) {
		for address := range strings.FieldsSeq(public + " " + private) {
			want := service.name == "own.example" || strings.Contains(" "+public+" ", " "+address+" ")
			if err := service.checkAddress(address + ":443"); (err == nil) != want {
				t.Errorf("%s at %s: %v, want allowed: %v", service.name, address, err, want)
			}
		}
	}
}

func TestClientChecksAddressAndCertificateAndFollowsNoRedirect(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
	}))
	defer server.Close()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	send := func(service pushService, roots *x509.CertPool) provider.Answer {
		r, err := http.NewRequest(http.MethodPost, server.URL+"/secret", nil)
		if err != nil {
			t.Fatal(err)
		}
		a := (&Provider{client: newClient(service, roots)}).Send(t.Context(), nil, r)
		if a.Err == nil || strings.Contains(a.Err.Error(), "secret") {
			t.Fatalf("the error is %v, want one without the endpoint's path", a.Err)
		}
		return a
	}
	if a := send(pushService{}, roots); !errors.Is(a.Err, errPrivateAddress) || requests.Load() != 0 {
		t.Errorf("a service that must be public has got %d requests on loopback: %v", requests.Load(), a.Err)
	}
	if a := send(pushService{mayBePrivate: true}, x509.NewCertPool()); a.Outcome != provider.Failed || requests.Load() != 0 {
		t.Errorf("a service with an unknown certificate has got %d requests: %v", requests.Load(), a.Err)
	}
	if a := send(pushService{mayBePrivate: true}, roots); a.Outcome != provider.Refused || requests.Load() != 1 {
		t.Errorf("a service that redirects has got %d requests: %v", requests.Load(), a.Err)
	}
}

func TestGoogleEndpointsCountAsFCM(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]bool{"fcm.googleapis.com": true, "jmt17.google.com": true, "notgoogle.com": false} {
		if got := isFCM(&url.URL{Host: host, Path: "/wp/a"}); got != want {
			t.Errorf("isFCM(%s) = %v, want %v", host, got, want)
		}
	}
}
