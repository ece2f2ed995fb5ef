package redis

import (
	"fmt"
	"strconv"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/message"
	"gopush/internal/store"
)

// formatID formats a message ID with 19 digits, so that scripts can compare IDs as strings. A
// negative ID becomes 0.
func formatID(id int64) string {
	digits := strconv.AppendInt(make([]byte, 0, 24), max(id, 0), 10)
	return zeros[len(digits):] + string(digits)
}

const zeros = "0000000000000000000" // padding for formatID

// parseID parses a message ID, with or without padding. The empty string is 0.
func parseID(s string) (int64, error) {
	if s == "" {
		return 0, nil
	}
	return strconv.ParseInt(s, 10, 64)
}

// formatStreamID formats a message ID as the ID of a stream entry.
func formatStreamID(id int64) string { return message.FormatID(max(id, 0)) }

// formatValidStreamIDs formats those IDs that a message can have as the IDs of stream entries.
func formatValidStreamIDs(ids []int64) []string {
	streamIDs := make([]string, 0, len(ids))
	for _, id := range ids {
		if id > 0 {
			streamIDs = append(streamIDs, formatStreamID(id))
		}
	}
	return streamIDs
}

// formatTime formats t in Unix milliseconds, capped at message.Never.
func formatTime(t time.Time) string {
	return formatInt(min(t.UnixMilli(), message.Never.UnixMilli()))
}

func formatMillis(d time.Duration) string { return formatInt(d.Milliseconds()) }

func formatBool(b bool) string {
	if b {
		return "1"
	}
	return "0"
}

func parseStreamID(r *rueidis.RedisMessage) (int64, error) {
	streamID, err := r.ToString()
	if err != nil {
		return 0, err
	}
	return message.ParseID(streamID)
}

// parseStreamIDs converts an array of stream IDs to message IDs.
func parseStreamIDs(r *rueidis.RedisMessage) ([]int64, error) { return parseArray(r, parseStreamID) }

// parseResult parses a reply with the function "parse". It adds the action and the key to the text
// of any error.
func parseResult[T any](r reply, parse func(rueidis.RedisMessage) (T, error), action, key string) (result store.Result[T]) {
	result.Err = r.Err
	if r.Err == nil {
		result.Value, result.Err = parse(r.Value)
	}
	if result.Err != nil {
		result.Err = fmt.Errorf("%s %q: %w", action, key, result.Err)
	}
	return result
}

func formatInt(n int64) string { return strconv.FormatInt(n, 10) }

// parseAll parses each of the values. It stops at the first error.
func parseAll[T any](values []rueidis.RedisMessage, parse func(*rueidis.RedisMessage) (T, error)) (all []T, err error) {
	for i := range values {
		v, err := parse(&values[i])
		if err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	return all, nil
}

// parseArray parses each element of the array r.
func parseArray[T any](r *rueidis.RedisMessage, parse func(*rueidis.RedisMessage) (T, error)) ([]T, error) {
	values, err := r.ToArray()
	if err != nil {
		return nil, err
	}
	return parseAll(values, parse)
}

// A tuple is an array whose values have different meanings. It keeps the first error of parsing
// them, so that the caller needs to check only once.
type tuple struct {
	values []rueidis.RedisMessage
	err    error
}

// parseTuple returns the array r as a tuple. If r has fewer than n values, the tuple has an error
// that begins with the given text.
func parseTuple(r *rueidis.RedisMessage, n int, text string) tuple {
	values, err := r.ToArray()
	if err != nil || len(values) < n {
		return tuple{err: fmt.Errorf("%s: %v", text, err)}
	}
	return tuple{values: values}
}

// parseAt parses the value of t at index i. It returns the zero value if t already has an error.
func (t *tuple) parseAt[T any](i int, parse func(*rueidis.RedisMessage) (T, error)) (v T) {
	if t.err == nil {
		v, t.err = parse(&t.values[i])
	}
	return v
}

func (t *tuple) text(i int) string    { return t.parseAt(i, (*rueidis.RedisMessage).ToString) }
func (t *tuple) number(i int) int64   { return t.parseAt(i, (*rueidis.RedisMessage).AsInt64) }
func (t *tuple) streamID(i int) int64 { return t.parseAt(i, parseStreamID) }
func (t *tuple) array(i int) []rueidis.RedisMessage {
	return t.parseAt(i, (*rueidis.RedisMessage).ToArray)
}
