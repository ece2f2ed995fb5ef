package testkit

import (
	"crypto/tls"
	"fmt"
	"testing"
	"time"

	"gopush/internal/testkit/phonemock"
)

// PhoneServices are the mocks of APNs, FCM and Expo for one test. An invalid request fails the test.
type PhoneServices struct {
	*phonemock.Services
	CA *Authority // Pass it to StartPushService if a node needs both mocks.
}

// PhoneNotification is a request to PhoneServices.
type PhoneNotification = phonemock.Notification

// PhoneToken returns a valid token for the app ios, android or expo.
func PhoneToken(app, name string) string { return phonemock.Token(app, name) }

// StartPhoneServices starts the mocks, which stop when the test ends.
func StartPhoneServices(t *testing.T) *PhoneServices {
	t.Helper()
	ca := NewAuthority(t, "push services")
	pair, err := tls.LoadX509KeyPair(ca.Sign("phone services", time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	s, err := phonemock.Start(t.TempDir(), pair)
	if err != nil {
		t.Fatal(err)
	}
	s.CAFile = ca.File
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Errorf("the services for phones have got invalid requests: %v", err)
		}
	})
	return &PhoneServices{s, ca}
}

// Flags returns the flags that give a node the apps of s.Apps.
func (s *PhoneServices) Flags(members ...string) []string {
	return []string{"--phone-app", s.Apps(members...), "--webpush.tls-ca", s.CAFile}
}

// Await waits until a token has at least count notifications, and returns them all.
func (s *PhoneServices) Await(t *testing.T, token string, count int) []PhoneNotification {
	t.Helper()
	Eventually(t, fmt.Sprintf("the phone %s has %d notifications", token, count), func() bool { return len(s.For(token)) >= count })
	return s.For(token)
}
