package centrifuge

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"gopush/internal/actions"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
)

// FuzzDeviceData checks that the data of a command yields only valid names and IDs.
func FuzzDeviceData(f *testing.F) {
	for _, data := range []string{
		`{"device":"phone","ack":"manual"}`, `{"device":{"os":"ios"}}`, "{\"device\":\"\xff\"}", "\x00", `null`,
		`{"key":"k","id":17979642194297236,"device":"a"}`, `{"key":"k","id":"1797964219429-7236"}`, `{"key":"k","id":1e400}`,
	} {
		f.Add([]byte(data))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		isValid := func(device string) bool { return device == "" || message.CheckDevice(device) == nil }
		if o, _ := parseDevice(data, actions.Device{}); !isValid(o.Name) {
			t.Errorf("%q names the device %q", data, o.Name)
		}
		if r, err := parseAck(data, 50); err == nil && (!isValid(r.device) || r.id < 0 || message.CheckKey(r.key, 50) != nil) {
			t.Errorf("%q is understood as %+v", data, r)
		}
	})
}

func TestOptionsThatAreNotStringsAreLoggedAndNotRefused(t *testing.T) {
	t.Parallel()
	for data, want := range map[string]string{
		`{"device":7}`: "member=device", `{"device":"a","ack":false}`: "member=ack", `{"device":"a","other":1}`: "", `[1]`: "",
	} {
		var log strings.Builder
		p := &Protocol{cfg: Config{Log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))}}
		p.logIgnoredOptions([]byte(data), "k")
		if got := log.String(); !strings.Contains(got, want) || strings.Count(got, "\n") != min(1, len(want)) {
			t.Errorf("%s is logged as %q, want %q", data, got, want)
		}
		if _, err := parseDevice([]byte(data), actions.Device{}); err != nil {
			t.Errorf("%s is refused: %v", data, err)
		}
	}
}

// The reply to an automatic receipt has no counts, so no other field may make a receipt automatic.
func TestAckIsAutomaticOnlyWithAutoTrue(t *testing.T) {
	t.Parallel()
	if r, err := parseAck([]byte(`{"key":"k","auto":true}`), 50); err != nil || !r.isAutomatic {
		t.Errorf("an automatic receipt is parsed as %+v, %v", r, err)
	}
	for _, data := range []string{`{"key":"k","auto":false}`, `{"key":"k","auto":"true"}`, `{"key":"k","device":true}`, `{"key":"k","other":true}`} {
		if r, err := parseAck([]byte(data), 50); !errors.Is(err, errAckData) {
			t.Errorf("%s is parsed as %+v, %v, want a refusal", data, r, err)
		}
	}
}

func TestAckWithoutAKeyAsStringIsToldItsForm(t *testing.T) {
	t.Parallel()
	for _, data := range []string{`["k"]`, `{"key":7}`} {
		if r, err := parseAck([]byte(data), 50); !errors.Is(err, errAckData) {
			t.Errorf("%s is parsed as %+v, %v, want %v", data, r, err, errAckData)
		}
	}
}

func TestErrorsOfReceiptsTellWhetherToRetry(t *testing.T) {
	t.Parallel()
	for cause, want := range map[error]Error{
		positions.ErrTooManyMarks: {106, "limit exceeded: " + positions.ErrTooManyMarks.Error(), false},
		message.ErrUnavailable:    {100, "internal server error", true},
	} {
		if got := ToError(New(Config{}).receiptsError("k", cause)); *got != want {
			t.Errorf("%q is reported as %+v, want %+v", cause, *got, want)
		}
	}
}
