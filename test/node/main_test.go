package node

import (
	"testing"

	"gopush/internal/testkit"
)

func TestMain(m *testing.M) { testkit.MainWithDefaultGC(m) }
