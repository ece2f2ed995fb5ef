package pg

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestHostOfTheLastConnectionIsTriedFirst(t *testing.T) {
	t.Parallel()
	c := &pgconn.Config{Host: "former", Port: 5432, Fallbacks: []*pgconn.FallbackConfig{{Host: "promoted", Port: 5432}}}
	h := hosts{last: "promoted:5432"}
	h.preferLast(c)
	if c.Host != "promoted" || len(c.Fallbacks) != 1 || c.Fallbacks[0].Host != "former" {
		t.Errorf("the first host is %s, and the others are %v, want promoted and then former", c.Host, c.Fallbacks)
	}
}

func TestChangingAddressesOfAHostDoNotAccumulate(t *testing.T) {
	t.Parallel()
	var h hosts
	for i := range 2 * maxNames {
		h.noteAddresses("db", []string{fmt.Sprintf("fd00::%x", i)})
	}
	if len(h.names) > maxNames {
		t.Errorf("%d addresses are remembered, want at most %d", len(h.names), maxNames)
	}
}
