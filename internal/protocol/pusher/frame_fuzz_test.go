package pusher

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"gopush/internal/gateway"
	"gopush/internal/message"
)

// FuzzFrame passes a frame to every parser, and checks that whatever the server repeats of it
// becomes valid frames.
func FuzzFrame(f *testing.F) {
	for _, seed := range []string{
		`{"event":"pusher:subscribe","data":{"channel":"presence-a","auth":"k:00","channel_data":"{\"user_id\":7,\"user_info\":{\"a\": [1]}}"}}`,
		`{"event":"pusher:subscribe","data":"{\"channel\":\"a\\ud800\",\"channel_data\":{\"user_id\":\"a:\\\"\"}}"}`,
		`{"event":"pusher:signin","data":{"auth":"k:00","user_data":"{\"id\":\"7\",\"watchlist\":[8]}"}}`,
		`{"event":"gopush:resume","data":{"ids":{"a":"1797964219429-7236","b":4},"sockets":["1.2","x"]}}`,
		`{"event":"client-\u0000","channel":"private-a","data":null}`,
		"{\"event\":\"client-a\",\"data\":[\"\xff\"]}",
	} {
		f.Add([]byte(seed))
	}
	c := &client{app: NewApps(App{ID: "1", Prefix: "p:", Credentials: []Credential{{"k", "secret"}}, ResumeFromID: true}).ByID("1")}
	f.Fuzz(func(t *testing.T, in []byte) {
		var r request
		if json.Unmarshal(in, &r) != nil {
			return
		}
		var sub subscribeRequest
		_, _, signInErr := c.authenticate(r.Data, new(signInRequest))
		_, size, resumeErr := parseResumption(r.Data)
		if signInErr == nil || size > maxResumeBytes {
			t.Fatalf("%q signs in without the secret, or keeps %d bytes", in, size)
		}
		out := appendError(nil, noCode, "%v", errors.Join(r.Data.decode("data", &sub), signInErr, resumeErr))
		out = appendRefusal(out, sub.Channel, forbidden(sub.Auth))
		if sub.ChannelData != "" {
			if member, err := c.memberOf(message.Identity{}, sub.ChannelData); err == nil {
				if data := appendMembers(nil, []gateway.Member{*member}); !json.Valid(data) {
					t.Fatalf("the members for %q are %q", in, data)
				}
			}
		}
		m := &message.Message{Payload: []byte(r.Data), Meta: &message.Meta{Tags: map[string]string{eventTag: r.Event}}}
		event := c.Encoding().Append(nil, c.app.KeyOf(r.Channel), m)
		for frame := range bytes.SplitSeq(append(out, event...), []byte{gateway.EndOfMessage}) {
			if !json.Valid(frame) || !utf8.Valid(frame) {
				t.Fatalf("%q leads to the frame %q", in, frame)
			}
		}
		var got request
		if err := json.Unmarshal(event, &got); err != nil || utf8.Valid(in) && got.Data != r.Data {
			t.Fatalf("the data of %q arrives as %q", in, event)
		}
	})
}

func FuzzClientPath(f *testing.F) {
	for _, seed := range []string{"/app/key", "/s/page/app/key", "/s/1797964219429-page/app/key", "/proxy/s/page//app/key", "/s/app/key", "/app/app/"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, path string) {
		if !IsClientPath(path) {
			return
		}
		appKey, device := parsePath(path)
		if !strings.HasSuffix(path, appPath+appKey) || device != "" && !strings.Contains(path, "/s/"+device+"/") {
			t.Fatalf("parsePath(%q) = %q, %q", path, appKey, device)
		}
		_, name := identifyDevice(&App{ID: "1"}, device)
		want, hasTime := message.CreationOfDevice(device)
		if got, ok := message.CreationOfDevice(name); ok != hasTime || ok && !got.Equal(want) {
			t.Fatalf("the device %q has the name %q, which gives another time", device, name)
		}
	})
}
