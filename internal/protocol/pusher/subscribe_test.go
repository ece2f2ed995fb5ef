package pusher

import (
	"errors"
	"strings"
	"testing"

	"gopush/internal/access/auth"
	"gopush/internal/actions"
	"gopush/internal/gateway"
)

func TestRefusalNamesTheLimitOrSetting(t *testing.T) {
	t.Parallel()
	full := new(gateway.Join)
	full.Err = gateway.ErrTooManyMembers
	for want, sub := range map[string]*actions.Subscribed{
		"limit of 10000 members": {Join: full, Err: actions.ErrLimit},
		`relay is "off"`:         {Join: new(gateway.Join), Err: actions.ErrNotAvailable},
	} {
		if got := refusalOf(sub).cause; !strings.Contains(got, want) {
			t.Errorf("the cause is %q, want %q in it", got, want)
		}
	}
}

func TestRefusalDoesNotRepeatAHugeChannel(t *testing.T) {
	t.Parallel()
	if got := appendRefusal(nil, strings.Repeat("x", 10_000), forbidden("no")); len(got) > 1000 {
		t.Errorf("the refusal has %d bytes, want at most 1000", len(got))
	}
}

func TestWrongKeyOrSecretIsRecordedAsABadSignature(t *testing.T) {
	t.Parallel()
	for cause, want := range map[error]error{errSignature: auth.ErrSignature, errAppKey: auth.ErrSignature, errors.New("not signed in"): nil} {
		if got := unauthorized(cause).reason; !errors.Is(got, want) {
			t.Errorf("%q is recorded as %v, want %v", cause, got, want)
		}
	}
}
