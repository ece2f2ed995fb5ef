package centrifuge

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/centrifugal/fdelta"

	"gopush/internal/message"
	"gopush/internal/message/tagfilter"
	"gopush/internal/namespace"
)

// A JSON client with deltas must end up with the value that other subscribers get, whatever the
// payloads are.
func FuzzJSONDeltas(f *testing.F) {
	long := strings.Repeat("žluťoučký kůň ", 9)
	f.Add([]byte(`{ "a": "`+long+`", "n": 1 }`), []byte(`{ "a": "`+long+"\u2028"+`", "n": 2 }`))
	f.Add([]byte(long+"\xff\x00"), []byte(long+"\xfe\n\""))
	f.Add([]byte{}, []byte{})
	f.Fuzz(func(t *testing.T, first, second []byte) {
		d := deltaFormat{format: lineJSON, patches: newPatchCache()}
		var base *message.Message
		var held []byte
		for _, m := range []*message.Message{{Payload: first}, {Payload: second}} {
			var got struct {
				Push struct {
					Pub struct {
						Data  string
						Delta bool
					}
				}
			}
			line := d.AppendPatch(nil, "k", base, m)
			err := json.Unmarshal(line, &got)
			if data := []byte(got.Push.Pub.Data); got.Push.Pub.Delta {
				held, err = fdelta.Apply(held, data)
			} else {
				held = data
			}
			base = m
			if err != nil || string(held) != string(m.AppendMsg(nil)) || strings.ContainsAny(string(line[:len(line)-1]), "\n\u2028") {
				t.Fatalf("%q gives %q, %v; want one line that gives %q", line, held, err, m.AppendMsg(nil))
			}
		}
	})
}

func TestOnlyTheFirstMissedMessageIsWhole(t *testing.T) {
	t.Parallel()
	same := strings.Repeat("same ", 20)
	d := deltaFormat{format: frameProtobuf, patches: newPatchCache()}
	got := d.publications([]message.Message{{Payload: []byte(same + "1")}, {Payload: []byte(same + "2")}})
	if got[0].Delta || !got[1].Delta {
		t.Errorf("got %+v, want a whole message and a patch", got)
	}
}

func TestPatchesAreSharedAndBounded(t *testing.T) {
	t.Parallel()
	version := func(n int) *message.Message {
		return &message.Message{Payload: fmt.Appendf(nil, `["%s",%d]`, strings.Repeat("same ", 20), n)}
	}
	pc := newPatchCache()
	first := pc.get(frameJSON, version(0), version(1))
	if again := pc.get(eventJSON, version(0), version(1)); &again[0] != &first[0] {
		t.Error("the patch was computed again for another transport and for copies of the messages")
	}
	pc.recentBytes = maxRecentBytes + 1
	pc.get(frameJSON, version(1), version(2))
	if again := pc.get(frameJSON, version(0), version(1)); &again[0] != &first[0] {
		t.Error("a recent patch was computed again after the cache had become full")
	}
	const limit = 2 * maxRecentBytes / sizeOfCachedPatch
	for i := range limit + 1 {
		pc.get(frameProtobuf, version(i), version(i+1))
	}
	if n := len(pc.recent) + len(pc.older); n > limit {
		t.Errorf("the cache has %d patches, want at most %d", n, limit)
	}
}

// A client whose filter counted as absent would get all messages, and no error.
func TestFilterOfAnotherFormatIsRefused(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		encoded    string
		own, other format
	}{
		{`null`, frameJSON, frameProtobuf},
		{`{"key":"a","cmp":"ex"}`, frameJSON, frameProtobuf},
		{string(appendField(appendField(nil, 2, "a"), 3, "ex")), frameProtobuf, frameJSON},
	} {
		if _, err := tt.own.parseFilter([]byte(tt.encoded), new(namespace.Policy)); err != nil {
			t.Errorf("%q is refused in its own format: %v", tt.encoded, err)
		}
		if _, err := tt.other.parseFilter([]byte(tt.encoded), new(namespace.Policy)); err == nil {
			t.Errorf("%q is accepted in the other format", tt.encoded)
		}
	}
}

func TestRefusedFilterHasACause(t *testing.T) {
	t.Parallel()
	const filter = `{"key":"a","cmp":"ex"}`
	if _, err := frameJSON.parseFilter([]byte(filter), &namespace.Policy{RefusesFilters: true}); !errors.Is(err, errNoFilters) {
		t.Errorf("a namespace without filters gives %v, want %v", err, errNoFilters)
	}
	padded := filter + strings.Repeat(" ", maxEncodedFilter)
	if _, err := frameJSON.parseFilter([]byte(padded), new(namespace.Policy)); !errors.Is(err, errFilterSize) {
		t.Errorf("a long filter gives %v, want %v", err, errFilterSize)
	}

	deep := []byte{0xff} // This node is malformed, but too deep to be decoded.
	for range tagfilter.MaxDepth {
		deep = appendField(appendField(nil, 1, "not"), 6, deep)
	}
	if _, err := frameProtobuf.parseFilter(deep, new(namespace.Policy)); err == nil || errors.Is(err, errFilterShape) {
		t.Errorf("a deep filter gives %v, want an error about its depth", err)
	}
}

func FuzzFilter(f *testing.F) {
	leaf := appendField(appendField(appendField(nil, 2, "a"), 3, "in"), 5, "b")
	f.Add(appendField(appendField(nil, 1, "not"), 6, leaf))
	f.Add([]byte(`{"op":"or","nodes":[{"key":"a","cmp":"gt","val":"1"},null]}`))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		for _, format := range []format{frameJSON, frameProtobuf} {
			if filter, err := format.parseFilter(encoded, new(namespace.Policy)); err == nil && filter != nil {
				filter.Match(&message.Message{Meta: &message.Meta{Tags: map[string]string{"a": "1"}}})
				if filter.Size() > 5*tagfilter.MaxBytes {
					t.Errorf("a filter of %d bytes was accepted", filter.Size())
				}
			}
		}
	})
}
