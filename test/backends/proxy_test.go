package backends

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"

	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
)

// startProxy starts a proxy for the node's admin listener, which checks the requests of a package
// and their responses. It serves one request at a time. Close it before reading c.succeeded.
func (c *checker) startProxy() *httptest.Server {
	var mu sync.Mutex
	mux := http.NewServeMux()
	for _, route := range c.routes {
		mux.HandleFunc(route.Method+" "+route.Path, func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			c.forward(route, w, r)
		})
	}
	proxy := httptest.NewServer(mux)
	c.t.Cleanup(proxy.Close)
	return proxy
}

func (c *checker) forward(route *routers.Route, w http.ResponseWriter, r *http.Request) {
	id := route.Operation.OperationID
	input := &openapi3filter.RequestValidationInput{
		Request: r, Route: route, PathParams: map[string]string{"key": r.PathValue("key"), "user": r.PathValue("user")},
		Options: &openapi3filter.Options{AuthenticationFunc: openapi3filter.NoopAuthenticationFunc, SkipSettingDefaults: true},
	}
	// Here, Content-Type is the type of the new stream. The validator would expect a body for it.
	input.Options.ExcludeRequestBody = id == "createStream" && r.ContentLength == 0
	if err := openapi3filter.ValidateRequest(r.Context(), input); err != nil {
		c.t.Errorf("the request to %s: %v", id, err)
	}
	proxy := httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: c.node.Admin[0]}) },
		ModifyResponse: func(response *http.Response) error {
			c.succeeded[id] = c.succeeded[id] || response.StatusCode < 300
			if body := c.checkResponse(input, response); body != nil {
				response.Body.Close()
				response.Body = io.NopCloser(bytes.NewReader(body))
			}
			return nil
		},
	}
	proxy.ServeHTTP(w, r)
}
