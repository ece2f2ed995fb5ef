package outbound

import (
	"errors"
	"net/http"
	"strconv"
	"time"
)

// RetryAfter returns the wait that the header Retry-After asks for, but at most limit. The header
// has a number of seconds or a date (RFC 9110, section 10.2.3). The result is 0 if the header is
// missing or invalid, or if its date has passed.
func RetryAfter(header http.Header, limit time.Duration) time.Duration {
	value := header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		return min(time.Duration(seconds)*time.Second, limit)
	}
	if date, err := http.ParseTime(value); err == nil {
		return min(max(time.Until(date), 0), limit)
	}
	return 0
}
