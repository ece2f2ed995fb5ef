package config_test

import (
	"strings"
	"testing"

	"gopush/internal/config"
)

// If a mistake results from another setting, the error says where that setting comes from, such as
// a variable that is still exported or a line of the file.
func TestMistakesNameTheSourceOfOtherSettings(t *testing.T) {
	t.Parallel()
	const unset = "; to remove the variable: unset "
	for _, row := range []struct {
		name, file string
		environ    []string
		args       []string
		want       string
	}{
		{
			"a leftover variable of a cluster", "",
			[]string{"GOPUSH_CLUSTER_REGISTRY=static:n1=127.0.0.1:6970", "GOPUSH_CLUSTER_SECRET=0123456789abcdef"},
			[]string{"--node=n1"},
			"to run a single node; cluster.registry is set by GOPUSH_CLUSTER_REGISTRY (to remove the variable: unset GOPUSH_CLUSTER_REGISTRY)\n",
		},
		{"a line", "\n[cluster]\nsecret = '0123456789abcdef'\nregistry = 'static:n1=127.0.0.1:6970'", nil, []string{"--node=n1"}, "; cluster.registry is set by FILE:4\n"},
		{"an address", "", []string{"GOPUSH_OPS=127.0.0.1:1,:6971"}, nil, "; ops is set by GOPUSH_OPS (to remove the variable: unset GOPUSH_OPS)\n"},
		{"a setting whose name is an ordinary word", "ops = ':6971' # for all", nil, nil, "or listen on 127.0.0.1; ops is set by FILE:1\n"},
		{"its own variable", "", []string{"GOPUSH_LOOPS=x"}, nil, "must be a whole number" + unset + "GOPUSH_LOOPS\n"},
		{"an unknown variable", "", []string{"GOPUSH_OLD_THING=x"}, nil, "no such setting" + unset + "GOPUSH_OLD_THING\n"},
		{"a flag needs no hint", "", nil, []string{"--ops=:6971"}, "or listen on 127.0.0.1\n"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			file := writeFile(t, "gopush.toml", row.file)
			_, err := config.Load(append([]string{"--config", file}, row.args...), row.environ)
			if err == nil {
				t.Fatal("the configuration is accepted")
			}
			if got := strings.ReplaceAll(err.Error()+"\n", file, "FILE"); !strings.HasSuffix(got, row.want) {
				t.Errorf("%s\nwant it to end with %q", got, row.want)
			}
		})
	}
}
