package node

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"gopush/internal/namespace"
)

func TestReloadSaysThatStoredMessagesKeepTheirExpiry(t *testing.T) {
	t.Parallel()
	table := func(byDefault time.Duration, inbox ...time.Duration) *namespace.Table {
		var namespaces []namespace.Namespace
		for _, expire := range inbox {
			namespaces = append(namespaces, namespace.Namespace{Prefix: "inbox:", Expire: &expire})
		}
		return namespace.New(namespace.Defaults{Expire: byDefault}, namespaces...)
	}

	const short, long = time.Minute, time.Hour
	for name, test := range map[string]struct {
		before, after *namespace.Table
		want          string
	}{
		"shorter namespace": {table(long, long), table(long, short), "prefixes=[inbox:]"},
		"new namespace":     {table(long), table(long, short), "prefixes=[inbox:]"},
		"removed namespace": {table(short, long), table(short), "prefixes=[inbox:]"},
		"shorter default":   {table(long, long), table(short, long), "prefixes=[]"},
		"longer":            {table(short, short), table(long, long), ""},
		"unchanged":         {table(long, short), table(long, short), ""},
	} {
		var log strings.Builder
		logShorterExpiry(slog.New(slog.NewTextHandler(&log, nil)), test.before, test.after)
		if got := log.String(); !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: the log has %q, want %q", name, got, test.want)
		}
	}
}
