package gopushtest

import "testing"

// The app's SQL names the schema of the outbox, and the nodes of a cluster need a shared store.
func TestOutboxStaysInTheDefaultSchema(t *testing.T) {
	t.Parallel()
	for registry, want := range map[any]string{nil: "pebble", "postgres": "postgres"} {
		v := values{"store": "postgres", "postgres.outbox": true, "cluster.registry": registry}
		v.separateData("secret")
		if v["store"] != want || v["postgres.schema"] != nil {
			t.Errorf("the settings are %v, want the store %s and no schema", v, want)
		}
	}
}
