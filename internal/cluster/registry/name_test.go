package registry_test

import (
	"testing"

	"gopush/internal/cluster/registry"
)

func TestNameHasOnlyCharactersThatZooKeeperAllows(t *testing.T) {
	t.Parallel()
	for c, want := range map[rune]bool{
		' ': false, '!': true, '~': true, 0x7f: false, 0x9f: false, 0xa0: true,
		0xd7ff: true, 0xe000: false, 0xf8ff: false, 0xf900: true, 0xffef: true, 0xfff0: false,
	} {
		if err := registry.CheckName("n" + string(c)); (err == nil) != want {
			t.Errorf("CheckName() with %U = %v, want it allowed: %t", c, err, want)
		}
	}
}
