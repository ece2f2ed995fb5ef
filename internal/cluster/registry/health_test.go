package registry_test

import (
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"gopush/internal/cluster/registry"
)

func TestRegistryIsUnhealthyWithoutAReasonUntilItIsReached(t *testing.T) {
	t.Parallel()
	got := fmt.Sprint(registry.NewHealth(slog.New(slog.DiscardHandler)).Err())
	if want := regexp.MustCompile(`^registry not reached since \S+$`); !want.MatchString(got) {
		t.Errorf("Err() = %s, want %s", got, want)
	}
}

func TestOutageIsLoggedOnce(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	health := registry.NewHealth(slog.New(slog.NewTextHandler(&log, nil)))
	health.MarkUp()
	health.MarkDown(errors.New("no route"))
	health.MarkDown(errors.New("no route"))
	if got := strings.Count(log.String(), "level=WARN"); got != 1 {
		t.Errorf("the log has %q, want one warning", log.String())
	}
}
