package measure

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
)

// fetch sends a request, and returns the status and the body of the response.
func fetch(ctx context.Context, client *http.Client, method, url string, body []byte) (status int, reply []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	reply, err = io.ReadAll(resp.Body)
	return resp.StatusCode, reply, err
}

// fetchOK is like fetch with the default client, but any other status than 200 is an error.
func fetchOK(ctx context.Context, method, url string, body []byte) ([]byte, error) {
	status, reply, err := fetch(ctx, http.DefaultClient, method, url, body)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("%s %s: %d %s", method, url, status, http.StatusText(status))
	}
	return reply, err
}

// getJSON sends a GET request and decodes the response into v. It leaves no connection open.
func getJSON(url string, v any) error {
	defer http.DefaultClient.CloseIdleConnections()
	reply, err := fetchOK(context.Background(), http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	return json.Unmarshal(reply, v)
}
