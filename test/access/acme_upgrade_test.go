package access

import (
	"os/exec"
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// A release orders a certificate. No node orders another one after the upgrade, after the return to
// the latest release, or after the restore of a backup.
func TestACMECertificateSurvivesChangesOfVersion(t *testing.T) {
	t.Parallel()
	t.Run("latest", func(t *testing.T) { checkCertificateSurvives(t, server.Released(t)) })
	// Its record of a certificate has fewer fields.
	t.Run("0.5.0", func(t *testing.T) { checkCertificateSurvives(t, server.Release(t, "0.5.0")) })
}

func checkCertificateSurvives(t *testing.T, released string) {
	t.Parallel()
	current := testkit.BinaryPath()
	for _, store := range []string{"pebble", "redis", "postgres"} {
		t.Run(store, func(t *testing.T) {
			beginACMETest(t)
			addr := testenv.FreeAddress(t)
			ca := testkit.StartCA(t, addr)
			flags := acmeFlags(ca, addr, testkit.StoreFlags(t, store)...)
			start := func(binary, dir string) *testkit.Node {
				return testkit.StartNodeWith(t, dir, []string{"env", "SSL_CERT_FILE=" + ca.File, binary}, flags...)
			}
			dir := t.TempDir()
			n := start(released, dir)
			want := awaitCertificate(n, ca)
			replaceNode := func(step, binary, dir string) {
				if err := n.Stop(); err != nil {
					t.Fatal(err)
				}
				n = start(binary, dir)
				if got := awaitCertificate(n, ca); got != want {
					t.Errorf("the certificate after %s is %s, want %s", step, got, want)
				}
			}

			if store == "pebble" {
				restored := t.TempDir()
				file := filepath.Join(restored, "gopush.backup")
				testkit.RunToEnd(t, exec.Command(released, "backup", file, "--admin", n.Admin[0]))
				testkit.RunToEnd(t, exec.Command(current, "restore", file, "--data", filepath.Join(restored, "data")))
				replaceNode("the restore", current, restored)
			}
			replaceNode("the upgrade", current, dir)
			replaceNode("the return", server.Released(t), dir)
			expectOrders(t, ca, 1)
		})
	}
}
