package client_test

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"gopush/client"
)

// description has the parts of the OpenAPI description that these tests need.
type description struct {
	Paths      map[string]map[string]any
	Components struct {
		Schemas map[string]struct {
			Properties    map[string]any
			Discriminator struct{ Mapping map[string]string }
		}
	}
}

func readDescription(t *testing.T) (d description) {
	t.Helper()
	if err := yaml.Unmarshal(must(os.ReadFile("../docs/reference/openapi.yaml")), &d); err != nil {
		t.Fatal(err)
	}
	return d
}

// backendRoutes returns the routes that are meant for backends, such as "GET /v1/keys/{key}".
func backendRoutes(t *testing.T) (routes []string) {
	t.Helper()
	for path, item := range readDescription(t).Paths {
		for method, value := range item {
			if op, ok := value.(map[string]any); ok && !slices.Contains([]string{"[operators]", "[clients]"}, fmt.Sprint(op["tags"])) {
				routes = append(routes, strings.ToUpper(method)+" "+path)
			}
		}
	}
	if len(routes) < 30 {
		t.Fatalf("found only the routes %q", routes)
	}
	return routes
}

func TestJavaScriptCallsEveryRouteForBackends(t *testing.T) {
	t.Parallel()
	// The package sends a single push as a batch.
	called := map[string]bool{"POST /v1/push/{key}": true}
	call := regexp.MustCompile(`(?:\.call\(\s*|method: )"(\w+)",\s*(?:path: )?(?:fillPath\()?(?:"(/v1/.+?)"|streamPath|this\.#path)`)
	for _, file := range must(filepath.Glob("../sdk/js/src/server/*.ts")) {
		for _, m := range call.FindAllStringSubmatch(string(must(os.ReadFile(file))), -1) {
			called[strings.ToUpper(m[1])+" "+cmp.Or(m[2], "/v1/stream/{key}")] = true
		}
	}
	for _, route := range backendRoutes(t) {
		if !called[route] {
			t.Errorf("gopush/server has no call for %s", route)
		}
	}
}

func TestTypesHaveTheDescribedMembers(t *testing.T) {
	t.Parallel()
	schemas := readDescription(t).Components.Schemas
	types := map[string]any{
		"Message": &client.StoredMessage{}, "InboxMessage": &client.InboxMessage{}, "InboxState": &client.InboxState{},
		"ScheduledPush": &client.ScheduledPush{}, "KeyInfo": &client.KeyInfo{}, "ClientInfo": &client.Member{},
		"Receipt": &client.DeviceReceipt{}, "RemovedReceipts": &client.Removal{}, "WebPushSubscription": &client.WebPushSubscription{},
		"Phone": &client.Phone{}, "RegisteredPhone": &client.PhoneRegistration{}, "ImportedPhones": &client.PhoneImport{},
		"PhoneTestResult": &client.PhoneTest{}, "PhoneOptions": &client.PhoneOptions{}, "Erased": &client.Erasure{},
		"Explanation": &client.Explanation{}, "Step": &client.Step{}, "ReceiptState": &client.ReceiptState{}, "Notification": &client.Notification{},
	}
	check := func(schema string, value any) {
		members := maps.Clone(schemas[schema].Properties)
		equal(t, schema+" is described", len(members) > 0, true)
		for _, field := range reflect.VisibleFields(reflect.TypeOf(value).Elem()) {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			delete(members, name)
		}
		equal(t, fmt.Sprintf("members of %s that %T lacks", schema, value), slices.Sorted(maps.Keys(members)), nil)
	}
	for schema, value := range types {
		check(schema, value)
	}
	for name, reference := range schemas["Event"].Discriminator.Mapping {
		check(filepath.Base(reference), must(client.ParseEvent(fmt.Appendf(nil, `{"type":%q}`, name))))
	}
}
