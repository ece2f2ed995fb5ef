package contract

import (
	"testing"

	"gopush/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }
