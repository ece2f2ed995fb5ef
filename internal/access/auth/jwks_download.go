package auth

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"gopush/internal/access/jwtkey"
	"gopush/internal/base/outbound"
)

const (
	jwksTimeout  = 3 * time.Second // timeout of one fetch; clients wait 5 s for a reply
	maxJWKSBytes = 1 << 20
)

// download returns the published set. Its errors do not contain the URL, which may have a secret.
func (s *jwks) download(ctx context.Context) (jwtkey.Set, error) {
	ctx, cancel := context.WithTimeout(ctx, jwksTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url, http.NoBody)
	if err != nil {
		return jwtkey.Set{}, errors.New("the URL is invalid")
	}
	request.Header.Set("Accept", "application/jwk-set+json, application/json, */*;q=0.1")
	response, err := s.client.Do(request)
	if err != nil {
		return jwtkey.Set{}, outbound.WithoutURL(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return jwtkey.Set{}, fmt.Errorf("the server answers with status %d", response.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxJWKSBytes+1))
	if err != nil {
		return jwtkey.Set{}, err
	}
	if len(body) > maxJWKSBytes {
		return jwtkey.Set{}, fmt.Errorf("the response has more than %d bytes", maxJWKSBytes)
	}
	return jwtkey.ParseSet(body)
}

// secureClient returns a copy of client, which may be nil. The copy refuses redirects from HTTPS
// to anything else, and more than three redirects.
func secureClient(client *http.Client) *http.Client {
	if client == nil {
		client = outbound.NewClient(outbound.Config{UseProxy: true, AcceptGzip: true})
	}
	const maxRedirects = 3
	secure := *client
	secure.CheckRedirect = func(next *http.Request, via []*http.Request) error {
		switch {
		case len(via) > maxRedirects:
			return errors.New("too many redirects")
		case via[0].URL.Scheme == "https" && next.URL.Scheme != "https":
			return errors.New("a redirect from HTTPS to HTTP is refused")
		}
		return nil
	}
	return &secure
}
