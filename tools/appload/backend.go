//go:build linux

package main

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

const payload = `{"title":"3 people like your review","body":"Ada, Ben and Cleo have liked your review of the green teapot.","url":"/reviews/7"}`

// These are options for the function message.
const (
	replacing = `,"replace":"likes"`
	silent    = `,"wake_after":0` // no deadline falls into a later row
)

const pushPath = "/backend/v1/push"

// usualHeaders returns the headers that OpenTelemetry, Sentry and a load balancer add to the
// requests of a backend, as names and values in turn.
func usualHeaders() []string {
	const trace, span = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
	return []string{
		"Traceparent", "00-" + trace + "-" + span + "-01",
		"Sentry-Trace", trace + "-" + span + "-1",
		"Baggage", "sentry-environment=production,sentry-release=1.4.2,sentry-trace_id=" + trace,
		"X-Forwarded-For", "192.0.2.1", "X-Forwarded-Proto", "https", "X-Forwarded-Port", "443",
	}
}

// message returns a message of a batch, as the packages encode it.
func message(key, options string) string {
	id := make([]byte, 18)
	rand.Read(id)
	return fmt.Sprintf(`{"key":%q%s,"idempotency_key":"gopush-auto-%x","payload":%s}`, key, options, id, payload)
}

func batch(messages ...string) string { return `{"messages":[` + strings.Join(messages, ",") + `]}` }

// push sends messages to the URL that "gopush init" prints.
func (r *rig) push(messages ...string) {
	r.post("https://"+r.cluster[0].public+pushPath, batch(messages...), usualHeaders()...)
}

func (r *rig) postAdmin(path, body string) { r.post("http://"+r.cluster[0].admin+path, body) }

// post repeats a request until it succeeds, and counts the failures.
func (r *rig) post(url, body string, headers ...string) {
	var err error
	for range 20 {
		_, err = r.request("POST", url, body, headers...)
		if err == nil {
			return
		}
		r.failures.Add(1)
		sleep(r.ctx, 200*time.Millisecond)
	}
	r.fail(err)
}

func (r *rig) request(method, url, body string, headers ...string) (string, error) {
	request, err := http.NewRequestWithContext(r.ctx, method, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Authorization", "Bearer "+r.apiKey)
	request.Header.Set("Content-Type", "application/json")
	for header := range slices.Chunk(headers, 2) {
		request.Header.Set(header[0], header[1])
	}
	response, err := r.backend.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices || strings.Contains(string(text), `"error":`) {
		err = fmt.Errorf("%s %s: %s: %.400s", method, url, response.Status, text)
	}
	return string(text), err
}

// inBatches passes n values to send, in lists of up to the given size.
func inBatches(n, size int, send func(...string), value func(i int) string) {
	var list []string
	for i := range n {
		list = append(list, value(i))
		if len(list) == size || i == n-1 {
			send(list...)
			list = list[:0]
		}
	}
}

// fill stores "size" messages in each of n keys, interleaved, and waits for the store to rest.
func (r *rig) fill(n, size int, key func(i int) string) {
	inBatches(n*size, 1000, r.push, func(i int) string {
		return fmt.Sprintf(`{"key":%q%s,"payload":%s}`, key(i%n), silent, payload)
	})
	if r.store.name == "postgres" {
		r.runSQL("VACUUM ANALYZE")
	}
	r.awaitRestOf(r.cluster[0].pid)
}

// awaitRestOf waits for up to 10 seconds until a process is nearly idle.
func (r *rig) awaitRestOf(pid int) {
	r.poll(10*time.Second, func() bool { return r.isResting(pid) })
}

// isResting watches a process for a moment, and reports whether it is nearly idle.
func (r *rig) isResting(pid int) bool {
	before := r.cpuTime(pid)
	time.Sleep(200 * time.Millisecond)
	return r.cpuTime(pid)-before < 10*time.Millisecond
}

func (r *rig) signToken(user string) string {
	now := time.Now().Unix()
	return r.signJWT(`{"alg":"HS256"}`, fmt.Sprintf(`{"sub":%q,"iat":%d,"exp":%d}`, user, now, now+3600))
}

func (r *rig) signJWT(header, claims string) string {
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(header)) + "." + encode([]byte(claims))
	mac := hmac.New(sha256.New, []byte(r.jwtSecret))
	mac.Write([]byte(signed))
	return signed + "." + encode(mac.Sum(nil))
}
