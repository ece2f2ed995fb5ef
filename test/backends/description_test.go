package backends

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"

	"gopush/internal/testkit"
)

const descriptionFile = "../../docs/reference/openapi.yaml"

var wildcard = regexp.MustCompile(`\{(\w+)\}`)

// A checker sends requests to a node, and checks them and their responses against the OpenAPI
// description.
type checker struct {
	t           *testing.T
	node        *testkit.Node
	description *openapi3.T
	routes      map[string]*routers.Route // by operation ID
	succeeded   map[string]bool           // the operations that have got a 2xx response
}

// newChecker loads the description. The description allows further members in every object, for
// later versions. The checker does not, so that it finds the members that are not described.
func newChecker(t *testing.T, n *testkit.Node) *checker {
	t.Helper()
	description, err := openapi3.NewLoader().LoadFromFile(descriptionFile)
	if err == nil {
		err = description.Validate(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, schema := range description.Components.Schemas {
		if len(schema.Value.Properties) > 0 {
			schema.Value.AdditionalProperties.Has = new(false)
		}
	}
	c := &checker{t, n, description, map[string]*routers.Route{}, map[string]bool{}}
	for path, item := range description.Paths.Map() {
		for method, op := range item.Operations() {
			c.routes[op.OperationID] = &routers.Route{Spec: description, Path: path, PathItem: item, Method: method, Operation: op}
		}
	}
	return c
}

// A request holds the arguments of an operation.
type request struct {
	name   string // the value of the path's wildcard
	query  string
	body   string   // JSON, unless header has another Content-Type
	header []string // names and values, in alternation
	status int      // the expected status; 0 means 200
}

// newRequest returns an HTTP request to the listener that serves the route. It has an API key with
// all rights, unless that is a public listener.
func (c *checker) newRequest(ctx context.Context, route *routers.Route, r request) *http.Request {
	c.t.Helper()
	path := wildcard.ReplaceAllLiteralString(route.Path, url.PathEscape(r.name)) + "?" + r.query
	target, header := c.node.PublicURL(path), []string{}
	if len(route.PathItem.Servers) == 0 {
		target, header = c.node.AdminURL(path), []string{"Authorization", "Bearer " + apiKey}
	}
	if r.body != "" {
		header = append(header, "Content-Type", "application/json")
	}
	sent, err := http.NewRequestWithContext(ctx, route.Method, target, strings.NewReader(r.body))
	if err != nil {
		c.t.Fatal(err)
	}
	for pair := range slices.Chunk(append(header, r.header...), 2) {
		sent.Header.Set(pair[0], pair[1])
	}
	return sent
}

// call calls an operation, and returns the response if that is a JSON object. A response that never
// ends, such as a subscription, stays open until the test ends.
func (c *checker) call(operation string, r request) (object map[string]any) {
	c.t.Helper()
	route := c.routes[operation]
	if route == nil {
		c.t.Fatalf("the description has no operation %s", operation)
	}
	input := &openapi3filter.RequestValidationInput{
		Request: c.newRequest(c.t.Context(), route, r), Route: route, PathParams: map[string]string{"key": r.name, "user": r.name, "id": r.name},
		Options: &openapi3filter.Options{AuthenticationFunc: openapi3filter.NoopAuthenticationFunc},
	}
	if err := openapi3filter.ValidateRequest(c.t.Context(), input); err != nil {
		c.t.Errorf("the request to %s: %v", operation, err)
	}
	response, err := http.DefaultClient.Do(c.newRequest(c.t.Context(), route, r))
	if err != nil {
		c.t.Fatalf("%s: %v", operation, err)
	}
	c.t.Cleanup(func() { response.Body.Close() })
	body := c.checkResponse(input, response)
	if want := cmp.Or(r.status, http.StatusOK); response.StatusCode != want {
		c.t.Fatalf("%s: status %d %s, want %d", operation, response.StatusCode, body, want)
	}
	c.succeeded[operation] = c.succeeded[operation] || response.StatusCode < 300
	_ = json.Unmarshal(body, &object) // Other responses leave the result nil.
	return object
}

// checkResponse checks the status, the headers and the body of a response, and returns the body. It
// does not read a body that is not JSON, and checks only its content type.
func (c *checker) checkResponse(input *openapi3filter.RequestValidationInput, response *http.Response) (body []byte) {
	c.t.Helper()
	op, contentType := input.Route.Operation, response.Header.Get("Content-Type")
	isJSON := contentType == "application/json"
	if isJSON {
		var err error
		if body, err = io.ReadAll(response.Body); err != nil {
			c.t.Fatal(err)
		}
	}
	output := &openapi3filter.ResponseValidationInput{
		RequestValidationInput: input, Status: response.StatusCode, Header: response.Header,
		Options: &openapi3filter.Options{IncludeResponseStatus: true, ExcludeResponseBody: !isJSON},
	}
	if err := openapi3filter.ValidateResponse(c.t.Context(), output.SetBodyBytes(body)); err != nil {
		c.t.Errorf("%s: %s does not match %s: %v", op.OperationID, body, descriptionFile, err)
	}
	if described := op.Responses.Status(response.StatusCode); described != nil {
		if content := described.Value.Content; (len(content) > 0 || len(body) > 0) && content.Get(contentType) == nil {
			c.t.Errorf("%s: the content type %q is not described", op.OperationID, contentType)
		}
	}
	return body
}

// checkSchema checks a JSON text against the schema with the given name.
func (c *checker) checkSchema(name, text string) {
	c.t.Helper()
	var value any
	err := json.Unmarshal([]byte(text), &value)
	if err == nil {
		err = c.description.Components.Schemas[name].Value.VisitJSON(value)
	}
	if err != nil {
		c.t.Errorf("%s does not match the schema %s: %v", text, name, err)
	}
}

// A node refuses an unknown query parameter, and lists the known ones in its error.
func TestOpenAPIHasTheParametersOfEachRoute(t *testing.T) {
	t.Parallel()
	c := newChecker(t, testkit.StartNode(t, slices.Concat(secretFlags(t), testkit.StartPushService(t, testkit.NewAuthority(t, "push")).Flags())...))
	for _, id := range slices.Sorted(maps.Keys(c.routes)) {
		route := c.routes[id]
		if strings.HasPrefix(route.Path, "/v1/sub") || route.Path == "/v1/live" || route.Path == "/v1/stream/{key}" || route.Path == "/v1/webpush" {
			continue // These routes ignore unknown parameters.
		}
		if slices.Contains(clusterOperations(), id) {
			continue
		}
		sent := c.newRequest(t.Context(), route, request{name: "a", query: "unknown=1"})
		response := testkit.DoHTTP(t, sent.Method, sent.URL.String(), "", "Authorization", sent.Header.Get("Authorization"))
		var refusal struct{ Error struct{ Message string } }
		if json.Unmarshal([]byte(response.Body), &refusal) != nil || !strings.HasPrefix(refusal.Error.Message, "unknown parameter") {
			t.Errorf("%s answers an unknown parameter with %d %s", id, response.Status, response.Body)
			continue
		}
		_, list, _ := strings.Cut(refusal.Error.Message, "this path takes ")
		known := strings.Fields(strings.ReplaceAll(list, ",", ""))
		var described []string
		for _, p := range route.Operation.Parameters {
			if p.Value.In == openapi3.ParameterInQuery {
				described = append(described, p.Value.Name)
			}
		}
		// The node's list is not exact about the reason for the audit log.
		known, described = sortedWithout(known, "reason"), sortedWithout(described, "reason")
		if !slices.Equal(known, described) {
			t.Errorf("%s takes the parameters %v, but %s has %v", id, known, descriptionFile, described)
		}
	}
}

func sortedWithout(names []string, omitted string) []string {
	return slices.DeleteFunc(slices.Sorted(slices.Values(names)), func(name string) bool { return name == omitted })
}
