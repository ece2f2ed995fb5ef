package webpush

import (
	"bytes"
	"crypto/ecdh"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"gopush/internal/feature/notify/provider"
	"gopush/internal/message"
)

// These values are those of RFC 8291, section 5 and appendix A.
const (
	rfcBrowserPublic = "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4"
	rfcAuthSecret    = "BTBZMqHH6r4Tts7J_aSIgg"
	rfcSenderPrivate = "yfWPiYE-n46HLnH0KqZOF1fJJU3MYrct3AELtAQ-oRw"
	rfcSalt          = "DGv6ra1nlYgDCS1FRnbzlw"
	rfcText          = "When I grow up, I want to be a watermelon"
	rfcBody          = "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A_y" +
		"l95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN"
)

func rfcKeys() BrowserKeys {
	return BrowserKeys{Public: decodeBase64(rfcBrowserPublic), Auth: decodeBase64(rfcAuthSecret)}
}

func TestEncryptionMatchesRFC8291(t *testing.T) {
	t.Parallel()
	sender, err := ecdh.P256().NewPrivateKey(decodeBase64(rfcSenderPrivate))
	if err != nil {
		t.Fatal(err)
	}
	got, err := rfcKeys().encryptWith(sender, decodeBase64(rfcSalt), []byte(rfcText))
	if want := decodeBase64(rfcBody); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the body is %x, %v, want %x", got, err, want)
	}
}

func TestEachBodyHasItsOwnSaltAndKey(t *testing.T) {
	t.Parallel()
	a, errA := rfcKeys().encrypt(make([]byte, maxNotificationBytes))
	b, errB := rfcKeys().encrypt(nil)
	if errA != nil || errB != nil || len(a) != maxBodyBytes {
		t.Fatalf("the largest body has %d bytes, want %d; errors: %v, %v", len(a), maxBodyBytes, errA, errB)
	}
	if bytes.Equal(a[:16], b[:16]) || bytes.Equal(a[21:86], b[21:86]) {
		t.Errorf("two bodies have the headers %x and %x", a[:86], b[:86])
	}
}

func TestPayloadIsLeftOutUnlessItFits(t *testing.T) {
	t.Parallel()
	encode := func(size int) []byte {
		content, _ := encodeContent(&provider.Notification{Message: &message.Message{Key: `a"b`, ID: 1, Payload: bytes.Repeat([]byte("x"), size)}})
		return content
	}
	room := maxNotificationBytes - len(encode(1)) + 1
	for size, want := range map[int]bool{1: true, room: true, room + 1: false, 1 << 20: false} {
		got := encode(size)
		if !json.Valid(got) || len(got) > maxNotificationBytes || strings.Contains(string(got), `"msg"`) != want {
			t.Errorf("a payload of %d bytes gives %.60s (%d bytes), want msg: %v", size, got, len(got), want)
		}
	}
}

func TestTokenIsReusedUntilItIsOld(t *testing.T) {
	t.Parallel()
	key, err := generateKey()
	if err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	sign := func(origin string, after time.Duration) string {
		header, err := key.authorization(origin, "mailto:a@example.com", start.Add(after))
		if err != nil {
			t.Fatal(err)
		}
		return header
	}
	first := sign("a", 0)
	if sign("a", time.Hour) != first || sign("b", time.Hour) == first || sign("a", tokenLifetime/2) == first {
		t.Error("a token must be reused for an hour, but not for another origin or for half of its lifetime")
	}
}

func FuzzPushSubscription(f *testing.F) {
	f.Add([]byte(`{"endpoint":"https://a.example/x","keys":{"p256dh":"` + rfcBrowserPublic + `","auth":"` + rfcAuthSecret + `=="}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		p, _ := ParseSubscription(body)
		if keys, err := p.BrowserKeys(); err == nil {
			if _, err := keys.encrypt(nil); err != nil {
				t.Errorf("the keys in %q are accepted, but useless: %v", body, err)
			}
		}
	})
}
