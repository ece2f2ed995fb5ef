package centrifuge

import (
	"encoding/json"
	"errors"
	"fmt"

	"gopush/internal/message/tagfilter"
	"gopush/internal/namespace"
)

// maxEncodedFilter limits the bytes of a filter on the wire, and thereby the work of decoding one
// that exceeds the limits of package tagfilter.
const maxEncodedFilter = 2 * tagfilter.MaxBytes

var (
	errNoFilters   = errors.New("the namespace of the channel has filters = false")
	errFilterSize  = fmt.Errorf("the encoded filter has more than %d bytes", maxEncodedFilter)
	errFilterShape = errors.New("the filter is malformed; op, key, cmp and val are strings, vals is a list of strings, and nodes is a list of filters")
)

// parseFilter returns the filter that the member "tf" of a subscribe command encodes, or nil if the
// command has none. The policy is that of the channel.
func (f format) parseFilter(encoded []byte, policy *namespace.Policy) (*tagfilter.Filter, error) {
	switch {
	case encoded == nil, !f.isProtobuf() && string(encoded) == "null":
		return nil, nil
	case policy.RefusesFilters:
		return nil, errNoFilters
	case len(encoded) > maxEncodedFilter:
		return nil, errFilterSize
	}
	var root tagfilter.Node
	if f.isProtobuf() && parseFilterNode(&root, encoded, 1) != nil || !f.isProtobuf() && json.Unmarshal(encoded, &root) != nil {
		return nil, errFilterShape
	}
	return tagfilter.New(&root)
}

// parseFilterNode parses the protobuf message b into n, which is at the given level of its tree. It
// skips the nodes that tagfilter.New will refuse for their depth.
func parseFilterNode(n *tagfilter.Node, b []byte, level int) error {
	if level > tagfilter.MaxDepth {
		return nil
	}
	addValue := func(b []byte) error {
		n.Vals = append(n.Vals, string(b))
		return nil
	}
	addNode := func(b []byte) error {
		n.Nodes = append(n.Nodes, tagfilter.Node{})
		return parseFilterNode(&n.Nodes[len(n.Nodes)-1], b, level+1)
	}
	return fields{1: &n.Op, 2: &n.Key, 3: &n.Cmp, 4: &n.Val, 5: addValue, 6: addNode}.parse(b)
}
