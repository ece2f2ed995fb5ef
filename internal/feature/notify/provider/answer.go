package provider

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"time"
	"unicode"

	"gopush/internal/base/outbound"
)

const (
	// maxResponseBytes is how much of a response is read. It has room for a page of Expo's
	// receipts.
	maxResponseBytes = 256 << 10
	// MaxRetryAfter is the longest wait that a push service can ask for.
	MaxRetryAfter = 24 * time.Hour
)

// Post sends r, and passes the response and its body to classify. Without a response, the outcome
// is Failed, and the answer wraps the cause.
func Post(ctx context.Context, client *http.Client, r *http.Request, classify func(*http.Response, []byte) Answer) Answer {
	deadline, _ := ctx.Deadline()
	timeout := time.Until(deadline).Round(100 * time.Millisecond)
	response, err := client.Do(r.WithContext(ctx))
	if err != nil {
		if ctx.Err() != nil {
			err = fmt.Errorf("there was no response within webpush.timeout (%v)", timeout)
		}
		return Answer{Outcome: Failed, Err: outbound.WithoutURL(err), Remedy: "Check that the node can reach the service, and trusts its certificate (webpush.tls_ca)."}
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes)) // The status is enough to go on.
	return classify(response, body)
}

// unsentError is an error of NewRequest that has its own outcome and remedy.
type unsentError struct{ answer Answer }

func (e unsentError) Error() string { return e.answer.Err.Error() }

// Unsent returns the answer that an error of NewRequest stands for.
func Unsent(err error) Answer {
	if e, ok := errors.AsType[unsentError](err); ok {
		return e.answer
	}
	return Answer{Outcome: Failed, Err: err}
}

const (
	maxReasonBytes = 240
	// minSecretBytes is the shortest part of a secret that Sanitize removes.
	minSecretBytes = 8
)

var base64Word = regexp.MustCompile(`[A-Za-z0-9_-]+`)

// Sanitize makes the text of a push service fit for logs and terminals. It returns one short line,
// without the words that repeat a part of secret, such as the path of the endpoint.
func Sanitize(text, secret string) string {
	text = strings.Join(strings.FieldsFunc(strings.ToValidUTF8(text, " "), func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
	if len(text) > maxReasonBytes {
		text = strings.ToValidUTF8(text[:maxReasonBytes], "") + "…"
	}
	return base64Word.ReplaceAllStringFunc(text, func(word string) string {
		for end := minSecretBytes; end <= len(word); end++ {
			if strings.Contains(secret, word[end-minSecretBytes:end]) {
				return "…"
			}
		}
		return word
	})
}
