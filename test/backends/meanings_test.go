package backends

import (
	"slices"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
)

// The pages about the console and "gopush why" leave the meaning of each field to the description.
func TestOpenAPIExplainsEachFieldForOperators(t *testing.T) {
	t.Parallel()
	description, err := openapi3.NewLoader().LoadFromFile(descriptionFile)
	if err != nil {
		t.Fatal(err)
	}
	for _, item := range description.Paths.Map() {
		for _, op := range item.Operations() {
			if !slices.Contains(op.Tags, "operators") {
				continue
			}
			if body := op.Responses.Status(200).Value.Content.Get("application/json"); body != nil {
				checkMeanings(t, op.OperationID, body.Schema.Value)
			}
		}
	}
}

// checkMeanings reports the fields of a schema, and of its parts, that have no description. A field
// that refers to another schema has the description of that schema.
func checkMeanings(t *testing.T, path string, schema *openapi3.Schema) {
	t.Helper()
	for name, field := range schema.Properties {
		if field.Value.Description == "" {
			t.Errorf("%s.%s has no description in %s", path, name, descriptionFile)
		}
		checkMeanings(t, path+"."+name, field.Value)
	}
	for _, choice := range schema.OneOf {
		checkMeanings(t, path, choice.Value)
	}
	if schema.Items != nil {
		checkMeanings(t, path, schema.Items.Value)
	}
}
