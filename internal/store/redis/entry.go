package redis

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/message"
)

// metaFieldPrefix begins the name of the field that holds a message's Meta. The encoded Meta is the
// rest of the name, and the value is its size (message.Meta.Size).
const metaFieldPrefix = "m"

// parseEntry parses a stream entry, which consists of an ID and the fields that append.lua wrote.
// The payload is copied.
func parseEntry(key string, e *rueidis.RedisMessage) (m message.Message, err error) {
	parts, err := e.ToArray()
	if err != nil || len(parts) == 0 {
		return m, fmt.Errorf("an entry of %q is no entry of a stream: %v", key, err)
	}
	m.Key = key
	m.ID, err = parseStreamID(&parts[0])
	if err != nil || len(parts) == 1 {
		return m, err
	}
	fields, err := parts[1].ToArray()
	if err != nil {
		return m, fmt.Errorf("message %d of %q: %w", m.ID, key, err)
	}
	for i := 0; i+1 < len(fields); i += 2 {
		if err := setField(&m, &fields[i], &fields[i+1]); err != nil {
			return m, fmt.Errorf("message %d of %q: %w", m.ID, key, err)
		}
	}
	return m, nil
}

func setField(m *message.Message, name, value *rueidis.RedisMessage) error {
	n, err := name.ToString()
	if err != nil {
		return err
	}
	v, err := value.ToString()
	if err != nil {
		return err
	}
	if n == "v" {
		m.Payload = []byte(v)
		return nil
	}
	if encoded, isMeta := strings.CutPrefix(n, metaFieldPrefix); isMeta {
		m.Meta, err = message.DecodeMeta([]byte(encoded))
		return err
	}
	number, err := strconv.ParseInt(v, 10, 64)
	if err != nil {
		return err
	}
	switch n {
	case "p":
		m.Prev = number
	case "x":
		m.Expires = time.UnixMilli(number)
	case "g":
		m.GID = int(number)
	case "f":
		m.Form = message.Form(number)
	}
	return nil
}

func parseEntries(key string, entries []rueidis.RedisMessage) ([]message.Message, error) {
	return parseAll(entries, func(e *rueidis.RedisMessage) (message.Message, error) { return parseEntry(key, e) })
}
