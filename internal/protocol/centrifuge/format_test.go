package centrifuge

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"gopush/internal/actions"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// Streams of earlier releases may have values that encoding/json cannot embed.
func TestPartsOfAnyDepthAreSentInEveryJSONFormat(t *testing.T) {
	t.Parallel()
	for _, f := range []format{frameJSON, lineJSON, eventJSON} {
		ordinary := string(f.appendReply(nil, &reply{Push: &push{Message: &messagePush{[]byte(`{"stream":[7]}`)}}}))
		for _, depth := range []int{1, 10_000} {
			part := strings.Repeat("[", depth) + "7" + strings.Repeat("]", depth)
			got := string(f.appendPart(nil, func(dst []byte) []byte { return append(dst, part...) }))
			if want := strings.Replace(ordinary, "[7]", part, 1); got != want {
				t.Errorf("format %d, depth %d: got %.100q, want %.100q", f, depth, got, want)
			}
		}
	}
}

func TestReplyThatCannotBeEncodedBecomesAnError(t *testing.T) {
	t.Parallel()
	got := string(frameJSON.appendAnswer(nil, 7, &reply{RPC: &rpcResult{[]byte("{")}}, nil))
	if want := `{"id":7,"error":{"code":100,`; !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want %s…", got, want)
	}
}

// protobufPush returns a reply with its length. Its push has the given key and one further field.
func protobufPush(key string, field protowire.Number, value []byte) string {
	var push []byte
	if key != "" {
		push = appendField(nil, 2, key)
	}
	return string(protowire.AppendBytes(nil, appendField(nil, 4, appendField(push, field, value))))
}

func TestJoinsAndLeavesInEachFormat(t *testing.T) {
	t.Parallel()
	member := message.Sender{User: "42", Client: "c", Info: "[1]", KeyInfo: "text"}
	const info = `{"info":{"user":"42","client":"c","conn_info":[1],"chan_info":"text"}}`
	const join, leave = `{"push":{"channel":"k","join":` + info + "}}\n", `{"push":{"channel":"k","leave":` + info + "}}\n"
	encoded := appendField(nil, 1, appendField(appendField(appendField(appendField(nil, 1, "42"), 2, "c"), 3, "[1]"), 4, "text"))
	for f, want := range map[format]string{
		frameJSON:     join + leave,
		eventJSON:     "data: " + join + "\ndata: " + leave + "\n",
		frameProtobuf: protobufPush("k", 5, encoded) + protobufPush("k", 6, encoded),
	} {
		if got := f.AppendNotices(nil, "k", []gateway.Notice{{Member: member}, {Member: member, Left: true}}); string(got) != want {
			t.Errorf("format %d: got %q, want %q", f, got, want)
		}
	}
}

func TestPublicationsInEachFormat(t *testing.T) {
	t.Parallel()
	m := &message.Message{ID: 4, Payload: []byte("text")}
	const push = `{"push":{"channel":"k","pub":{"data":"text","offset":4}}}` + "\n"
	for f, want := range map[format]string{
		lineJSON:      push,
		eventJSON:     "data: " + push + "\n",
		frameProtobuf: protobufPush("k", 4, appendField(appendField(nil, 4, "text"), 6, 4)),
	} {
		if got := f.Append(nil, "k", m); string(got) != want {
			t.Errorf("format %d: got %q, want %q", f, got, want)
		}
	}
	if got := frameProtobuf.publication(m).Data; string(got) != "text" {
		t.Errorf("an answer in protobuf has the data %q, want the payload as it is", got)
	}
}

func TestRefreshOfASubscriptionGetsItsOwnAnswer(t *testing.T) {
	t.Parallel()
	if got := frameJSON.subscribeReply(&actions.Subscribed{Join: new(gateway.Join), IsRefresh: true}); got.SubRefresh == nil || got.Subscribe != nil {
		t.Errorf("got %+v, want only sub_refresh", got)
	}
}

// controlMessage returns a message that only changes the state of a stream.
func controlMessage() *message.Message {
	return &message.Message{ID: 8, Meta: &message.Meta{Stream: message.StreamMark{Kind: message.NoStream + 1}}}
}

func TestControlMessageIsAPartButNoPublication(t *testing.T) {
	t.Parallel()
	const part = `{"stream":{"key":"k"}}`
	for f, want := range map[format]string{
		frameJSON:     `{"push":{"message":{"data":` + part + "}}}\n",
		frameProtobuf: protobufPush("", 8, appendField(nil, 1, part)),
	} {
		if got := (partFormat{format: f}).Append(nil, "k", controlMessage()); string(got) != want {
			t.Errorf("format %d: got %q, want %q", f, got, want)
		}
	}
}

func TestMissedMessagesAreOnePushPerLine(t *testing.T) {
	t.Parallel()
	j := &gateway.Join{Key: "k", Missed: []message.Message{{ID: 4, Payload: []byte("1")}, *controlMessage(), {ID: 12, Payload: []byte("2")}}}
	const want = `{"push":{"channel":"k","pub":{"data":1,"offset":4}}}` + "\n" + `{"push":{"channel":"k","pub":{"data":2,"offset":12}}}` + "\n"
	if got := frameJSON.appendMissed(nil, j); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The SDKs parse each line of a frame, and fail at an empty one.
func TestJoinedFramesHaveNoEmptyLine(t *testing.T) {
	t.Parallel()
	for frame, want := range map[string]string{"": "", "{}": "{}\n", "{}\n": "{}\n"} {
		if got := frameJSON.AppendSeparator([]byte(frame)); string(got) != want {
			t.Errorf("AppendSeparator(%q) = %q, want %q", frame, got, want)
		}
	}
}

func TestOnlyWebSocketsWaitForAPongAfterASubscription(t *testing.T) {
	t.Parallel()
	for f, want := range map[format]time.Duration{frameJSON: delayWithoutPong, frameProtobuf: delayWithoutPong, lineProtobuf: delayAfterPong} {
		if got := f.delay(); got != want {
			t.Errorf("format %d holds messages back for up to %v, want %v", f, got, want)
		}
	}
}
