// Package sample_test is the input for the tests that run the go command.
package sample_test

import (
	"log"
	"os/exec"
	"testing"

	"gopush/internal/testkit/server"
)

// TestMain asks for the binary before the go command records anything, as testkit.Main does.
func TestMain(m *testing.M) {
	if _, err := server.Build(); err != nil {
		log.Fatal(err)
	}
	m.Run()
}

func TestBinary(t *testing.T) {
	if err := exec.Command(server.Binary(t)).Run(); err != nil {
		t.Fatal(err)
	}
}
