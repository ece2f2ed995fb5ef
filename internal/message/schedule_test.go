package message_test

import (
	"testing"
	"time"

	"gopush/internal/message"
)

func FuzzParseTime(f *testing.F) {
	want := time.Date(2030, 1, 31, 7, 0, 0, 0, time.UTC)
	for text, isValid := range map[string]bool{
		"2030-01-31T09:00:00+02:00": true, "2030-01-31t07:00:00.000z": true, "2030-01-31 09:00:00+02": true,
		"2030-01-31T09:00:00 02:00": true, "2030-01-31T02:00-0500": true,
		"2030-01-31T07:00:00": false, "2030-01-31 07:00": false, "2030-01-31": false, "1896073200": false, "": false,
		"2030-02-31T07:00:00Z": false, "2030-01-31 07:00:00 CET": false,
	} {
		f.Add(text)
		if got, err := message.ParseTime(text); (err == nil) != isValid || isValid && !got.Equal(want) {
			f.Errorf("ParseTime(%q) = %v, %v; want valid = %v", text, got, err, isValid)
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		if want, err := time.Parse(time.RFC3339, text); err == nil {
			if got, err := message.ParseTime(text); err != nil || !got.Equal(want) {
				t.Errorf("ParseTime(%q) = %v, %v; want %v", text, got, err, want)
			}
		}
	})
}
