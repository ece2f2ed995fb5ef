package timetext_test

import (
	"testing"
	"time"

	"gopush/internal/base/timetext"
)

func FuzzParseTime(f *testing.F) {
	want := time.Date(2030, 1, 31, 7, 0, 0, 0, time.UTC)
	for _, text := range []string{
		"2030-01-31T09:00:00+02:00", "2030-01-31t07:00:00.000z", "2030-01-31 09:00:00+02", "2030-01-31T02:00-0500",
		"2030-01-31T09:00:00 02:00", "2030-01-31 09:00:00  0200", "20300131T070000Z", "2030-01-31 12:30:00+05:30",
		"2030-01-31 09:00:00 +0200", "2030-01-31 07:00:00 UTC", "2030-01-31 09:00:00.0000000 +02:00",
		"2030-01-31T09:00+02:00[Africa/Maputo]", "2030-01-31 09:00:00 +0200 EET m=+0.25", "2030-01-31 04:00:00 -0300 -03",
		"Thu Jan 31 2030 09:00:00 GMT+0200 (Central Africa Time)", "Thu, 31 Jan 2030 07:00:00 GMT",
		"Thu, 31 Jan 2030 08:00:00.000000000 CET +01:00", "Thu Jan 31 07:00:00 UTC 2030",
		"1896073200", "1896073200.0", "1896073200000", "1.8960732E9", "1896073200000000", "1896073200000000000",
		"2030-01-31 9:00:00.0 +02:00:00", "2030-01-31 08:00:00+01:00 CET Europe/Berlin", "Thursday, 31-Jan-2030 07:00:00 UTC",
		"Thu Jan 31 07:00:00 AM UTC 2030", "Thu Jan 31 09:00:00 GMT+02:00 2030", "Thu Jan 31 09:00:00 2030 +0200",
		"2030/01/31 09:00:00 +0200", "2030-01-31 07:00:00 PM +12:00",
	} {
		f.Add(text)
		if got, err := timetext.ParseTime(text); err != nil || !got.Equal(want) {
			f.Errorf("ParseTime(%q) = %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{
		"", "2030-01-31T07:00:00", "2030-01-31 07:00", "2030-01-31", "2030-02-31T07:00:00Z", "2030-01-31 07:00:00 CET",
		"2030-01-31 07:00:00 PM", "2030-01-31 08:00:00 Europe/Berlin", "Thu Jan 31 07:00:00 CST 2030", "2030-01-31T09:00[Africa/Maputo]", "01/02/2030 07:00 UTC",
		"Thu Jan 31 07:00:00 2030", "3600", "20300131", "203001310700", "20300131070000",
	} {
		f.Add(text)
		if got, err := timetext.ParseTime(text); err == nil {
			f.Errorf("ParseTime(%q) = %v, want an error", text, got)
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := timetext.ParseTime(text)
		if want, wantErr := time.Parse(time.RFC3339, text); wantErr == nil && (err != nil || !got.Equal(want)) {
			t.Errorf("ParseTime(%q) = %v, %v; want %v", text, got, err, want)
		}
	})
}

func FuzzParseSeconds(f *testing.F) {
	const invalid = -1
	for text, want := range map[string]time.Duration{
		"0": 0, "3600": 3600, "3600.0": 3600, "3.6E3": 3600, "0.2": 1, "4294967295": timetext.MaxSeconds,
		"30s": 30, "250ms": 1, "1d1h": 90000, "PT1H30M": 5400, "P1D": 86400, "1:30:00": 5400,
		"1 day, 1:00:00": 90000, "1.01:00:00": 90000, "1 01:00:00": 90000, "P0Y0M1DT1H0M0S": 90000,
		"1h 30m": 5400, "1 hour, 30 minutes": 5400, "30 seconds": 30, "250 ms": 1, "1 day": 86400, "1.5d": 129600,
		"P1W": 604800, "2 weeks": 1209600, "3600\n": 3600, "1 month": invalid, "1 30s": invalid, "1h 30": invalid,
		"": invalid, "-1": invalid, "-1s": invalid, "0x10": invalid, "NaN": invalid, "1e99": invalid, "4294967296": invalid,
		"1:30": invalid, "P1M": invalid, "PT": invalid, "1,5": invalid, "-1 day, 23:00:00": invalid,
		"65535d2000000h": invalid,
	} {
		f.Add(text)
		if got, ok := timetext.ParseSeconds(text); ok != (want != invalid) || ok && got != want*time.Second {
			f.Errorf("ParseSeconds(%q) = %v, %v; want %d seconds", text, got, ok, want)
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, _ := timetext.ParseSeconds(text)
		if again, ok := timetext.ParseSeconds(got.String()); !ok || again != got {
			t.Errorf("ParseSeconds(%q) = %v, which is parsed as %v, %v", text, got, again, ok)
		}
	})
}
