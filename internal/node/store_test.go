package node

import (
	"slices"
	"testing"

	"gopush/internal/config"
)

func TestProcessNamesTheNodesOfItsStaticList(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string][]string{"": nil, "store": nil, "static:n1=a:6970,n2=b:6970": {"n1", "n2"}} {
		if got := describeProcess(&config.Config{ClusterRegistry: setting}, Addrs{}).Listed; !slices.Equal(got, want) {
			t.Errorf("with the registry %q, the process lists %q, want %q", setting, got, want)
		}
	}
}
