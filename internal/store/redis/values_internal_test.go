package redis

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/store"
)

// array is an array in a reply. Its values are of the types that replyOf takes.
type array []any

// replyOf returns an int, a string, an error or an array as a reply of Redis. The client has no
// constructor for replies, so this function goes through the format of its cache.
func replyOf(t *testing.T, value any) (m rueidis.RedisMessage) {
	t.Helper()
	const expiryBytes = 7
	if err := m.CacheUnmarshalView(appendCached(make([]byte, expiryBytes), value)); err != nil {
		t.Fatal(err)
	}
	return m
}

func appendCached(dst []byte, value any) []byte {
	header := func(kind byte, n int) []byte { return binary.BigEndian.AppendUint64(append(dst, kind), uint64(n)) }
	switch v := value.(type) {
	case int:
		return header(':', v)
	case string:
		return append(header('$', len(v)), v...)
	case error:
		return append(header('-', len(v.Error())), v.Error()...)
	case array:
		dst = header('*', len(v))
		for _, element := range v {
			dst = appendCached(dst, element)
		}
	}
	return dst
}

// Another program may have written under the prefix, and a proxy may change a reply.
func TestUnexpectedRepliesAreErrors(t *testing.T) {
	t.Parallel()
	type message = rueidis.RedisMessage
	valuesOf := func(m message) []message { values, _ := m.ToArray(); return values }
	backlog := func(m message) error { _, err := new(messageStore).parseBacklog("k", m); return err }
	excerpt := func(m message) error { _, err := parseExcerpt("k", m); return err }
	status := func(m message) error { _, err := parseStatus(valuesOf(m)); return err }
	groups := func(m message) error { _, err := parseGroups(valuesOf(m)); return err }
	claim := func(m message) error { _, _, _, err := parseAutoClaim("k", valuesOf(m)); return err }
	format := func(m message) error { _, err := (keyspace{}).parseFormatEntry(m); return err }
	page := func(m message) error { return new(spanReader).addPage(reply{Value: m}, time.Now()) }
	withGroup := func(info array) array { return array{0, array{info}, array{}, 0, 0, array{}, array{}} }

	for _, row := range []struct {
		name  string
		parse func(message) error
		reply any
		want  string
	}{
		{"a short backlog", backlog, array{1}, "backlog.lua replied 1 values"},
		{"an empty excerpt", excerpt, array{}, "excerpt.lua replied no values"},
		{"no status", status, array{}, "an empty reply"},
		{"an unknown status", status, array{"WHAT", 1}, `the reply "WHAT"`},
		{"LATE without a time", status, array{"LATE"}, `the reply "LATE"`},
		{"a short list of groups", groups, array{0}, "groupsof.lua replied 1 values"},
		{"an error among the groups", groups, array{0, array{}, array{}, errors.New("NOPERM"), 0, array{}, array{}}, "NOPERM"},
		{"a short group", groups, withGroup(array{"name", "g"}), "no group"},
		{"a foreign group", groups, withGroup(array{"name", "g", "consumers", 0, "pending", 0}), `group "g" is not gopush's`},
		{"a short claim", claim, array{array{}}, "autoclaim.lua replied 1 values"},
		{"a short format entry", format, array{"1"}, "is not gopush's"},
		{"a later format", format, array{"999", "", "", "", ""}, "has format 999"},
		{"a text for a page of items", page, "text", errMalformedItem.Error()},
		{"a page without values", page, array{array{"name"}}, errMalformedItem.Error()},
	} {
		if err := row.parse(replyOf(t, row.reply)); !strings.Contains(fmt.Sprint(err), row.want) {
			t.Errorf("%s: the error is %v, want %q", row.name, err, row.want)
		}
	}
}

func TestEachKeyGetsItsOwnReply(t *testing.T) {
	t.Parallel()
	replies := appendKeyReplies(nil, &scriptCall{script: appendScript}, reply{Value: replyOf(t, array{7, 8})}, 2)
	for i, want := range []int64{7, 8} {
		if got, err := replies[i].Value.AsInt64(); got != want || err != nil || replies[i].Err != nil {
			t.Errorf("reply %d is %v, want %d", i, replies[i], want)
		}
	}
}

func TestReplyForTooFewKeysLeavesOnlyAWriteInDoubt(t *testing.T) {
	t.Parallel()
	for want, sc := range map[error]script{store.ErrUnknown: appendScript, store.ErrUnavailable: backlogScript} {
		replies := appendKeyReplies(nil, &scriptCall{script: sc}, reply{Value: replyOf(t, array{1})}, 2)
		if len(replies) != 2 || !errors.Is(replies[0].Err, want) || !errors.Is(replies[1].Err, want) {
			t.Errorf("the replies are %v, want the error %v for both keys", replies, want)
		}
	}
}
