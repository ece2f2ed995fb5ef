package docs

import (
	"fmt"
	"testing"

	"gopush/internal/testkit"
)

// readmeProgram supplies the imports, the context and the function check for the README's Go code.
const readmeProgram = `package main

import (
	"context"
	"fmt"
	"log"

	"gopush/client"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx := context.Background()
%s}
`

func TestDocsReadmeResumesWithGo(t *testing.T) {
	t.Parallel()
	m := newSandbox(t)
	m.serve()
	source := fmt.Sprintf(readmeProgram, testkit.DocsBlock(t, "README.md", "go resume"))
	program := testkit.StartProcess(t, m.programFromSource("go", source))
	program.Expect("two")

	m.run("gopush push bob three")
	program.Expect("three")
}
