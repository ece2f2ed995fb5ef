package message

import (
	"encoding/json"
	"strings"
)

// Name returns the member "name" of Info, which operators see beside the user's ID. It returns ""
// if Info has no such text.
func (i Identity) Name() string {
	if i.Info == "" {
		return "" // This saves the allocations of the parser.
	}
	var info struct{ Name string }
	if json.Unmarshal([]byte(i.Info), &info) != nil {
		return ""
	}
	return info.Name
}

// NameContains reports whether the name of the identity contains text, ignoring case.
func (i Identity) NameContains(text string) bool {
	text = strings.ToLower(text)
	// A search visits every connection, so avoid parsing the JSON where possible. The name stands in
	// Info literally, unless Info has an escape.
	mayContain := strings.Contains(i.Info, `\`) || strings.Contains(strings.ToLower(i.Info), text)
	return mayContain && strings.Contains(strings.ToLower(i.Name()), text)
}
