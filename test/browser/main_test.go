package browser

import (
	"os"
	"testing"

	"gopush/internal/testkit"
)

// extraCertificates is read before testkit.Main removes the variable. npm needs it behind a proxy
// that has its own certificate authority.
var extraCertificates = os.Getenv("NODE_EXTRA_CA_CERTS")

func TestMain(m *testing.M) { testkit.Main(m) }
