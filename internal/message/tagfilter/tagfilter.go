// Package tagfilter selects messages by their tags. A filter is a tree of comparisons. Centrifuge
// clients send the tree itself ([New]), and other clients send a list of conditions ([Parse]).
//
// Filters come from untrusted clients, so their size is limited, and evaluating one does not
// allocate.
package tagfilter

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"gopush/internal/message"
)

// The limits of one filter.
const (
	MaxNodes  = 64      // comparisons and operators
	MaxDepth  = 8       // levels of the tree; a single comparison has one level
	MaxValues = 512     // values of all comparisons
	MaxBytes  = 8 << 10 // total length of the names and values
)

// Node is a node of a filter, as the Centrifuge protocol defines it. It is a comparison if Op is
// empty.
type Node struct {
	Op    string   `json:"op"` // "and", "or" or "not"
	Nodes []Node   `json:"nodes"`
	Key   string   `json:"key"` // the name of the tag
	Cmp   string   `json:"cmp"` // the name of the comparison, such as "eq"
	Val   string   `json:"val"`
	Vals  []string `json:"vals"` // replaces Val for the comparisons "in" and "nin"
}

// Filter is a valid filter. It is immutable.
type Filter struct {
	root     term
	identity string
	totals
}

// totals counts the parts of a filter.
type totals struct {
	nodes, values, bytes int
	searches             int // comparisons that search the whole value of a tag
}

// term is a Node that has been checked.
type term struct {
	kind   kind
	terms  []term
	name   string
	value  string
	values []string // sorted
}

type kind uint8

const (
	unknown kind = iota // the result of looking up a name that the maps below lack
	and
	or
	not
	equal
	notEqual
	in
	notIn
	exists
	notExists
	startsWith
	endsWith
	contains
	greater
	greaterOrEqual
	less
	lessOrEqual
)

func (k kind) takesList() bool { return k == in || k == notIn }

// takesNumber relies on the order of the constants: the comparisons of numbers come last.
func (k kind) takesNumber() bool { return k >= greater }

var (
	operators   = map[string]kind{"and": and, "or": or, "not": not}
	comparisons = map[string]kind{
		"eq": equal, "neq": notEqual, "in": in, "nin": notIn, "ex": exists, "nex": notExists,
		"sw": startsWith, "ew": endsWith, "ct": contains,
		"gt": greater, "gte": greaterOrEqual, "lt": less, "lte": lessOrEqual,
	}
)

// New returns the filter with the given root. The error says why the tree is malformed, or which
// limit it exceeds, and may be shown to the client.
func New(root *Node) (*Filter, error) {
	f := new(Filter)
	var err error
	if f.root, err = f.compile(root, 1); err != nil {
		return nil, err
	}
	f.identity = string(f.root.appendIdentity(nil))
	return f, nil
}

// compile checks n, which is at the given level of the tree, and adds it to the totals.
func (t *totals) compile(n *Node, level int) (term, error) {
	t.nodes++
	switch {
	case t.nodes > MaxNodes:
		return term{}, fmt.Errorf("the filter has more than %d comparisons and operators", MaxNodes)
	case level > MaxDepth:
		return term{}, fmt.Errorf("the filter has more than %d levels", MaxDepth)
	case n.Op == "":
		return t.compileComparison(n)
	}
	result := term{kind: operators[n.Op]}
	switch {
	case result.kind == unknown:
		return term{}, fmt.Errorf("the filter has the unknown operator %.20q; there are and, or and not", n.Op)
	case result.kind == not && len(n.Nodes) != 1:
		return term{}, errors.New(`the operator "not" of a filter needs exactly one node`)
	case len(n.Nodes) == 0:
		return term{}, fmt.Errorf("the operator %q of a filter needs at least one node", n.Op)
	}
	for i := range n.Nodes {
		child, err := t.compile(&n.Nodes[i], level+1)
		if err != nil {
			return term{}, err
		}
		result.terms = append(result.terms, child)
	}
	return result, nil
}

func (t *totals) compileComparison(n *Node) (term, error) {
	k := comparisons[n.Cmp]
	if err := checkOperands(k, n); err != nil {
		return term{}, err
	}

	t.values += max(len(n.Vals), 1)
	t.bytes += len(n.Key) + len(n.Val)
	for _, value := range n.Vals {
		t.bytes += len(value)
	}
	switch {
	case t.values > MaxValues:
		return term{}, fmt.Errorf("the filter has more than %d values", MaxValues)
	case t.bytes > MaxBytes:
		return term{}, fmt.Errorf("the names and values of the filter have more than %d bytes", MaxBytes)
	}
	if k == contains {
		t.searches++
	}

	values := slices.Compact(slices.Sorted(slices.Values(n.Vals)))
	return term{kind: k, name: n.Key, value: n.Val, values: values}, nil
}

// checkOperands returns an error unless n has exactly the operands that its comparison k needs.
func checkOperands(k kind, n *Node) error {
	hasVal, hasVals := n.Val != "", len(n.Vals) > 0
	switch {
	case k == unknown:
		return fmt.Errorf("the filter has the unknown comparison %.20q; there are eq, neq, in, nin, ex, nex, sw, ew, ct, gt, gte, lt and lte", n.Cmp)
	case k == exists || k == notExists:
		if hasVal || hasVals {
			return fmt.Errorf("the comparison %q of a filter takes neither val nor vals", n.Cmp)
		}
	case n.Key == "":
		return fmt.Errorf("the comparison %q of a filter needs a key", n.Cmp)
	case k.takesList():
		if hasVal || !hasVals {
			return fmt.Errorf("the comparison %q of a filter needs vals, and no val", n.Cmp)
		}
	case !hasVal || hasVals:
		return fmt.Errorf("the comparison %q of a filter needs val, and no vals", n.Cmp)
	}
	return nil
}

// appendIdentity appends a text that only equal terms have.
func (t *term) appendIdentity(dst []byte) []byte {
	dst = append(dst, '(', byte(t.kind))
	for _, text := range append([]string{t.name, t.value}, t.values...) {
		dst = strconv.AppendInt(dst, int64(len(text)), 10)
		dst = append(dst, ':')
		dst = append(dst, text...)
	}
	for i := range t.terms {
		dst = t.terms[i].appendIdentity(dst)
	}
	return append(dst, ')')
}

// Identity returns bytes that are the same for two filters only if they are equal. The order of the
// values in a list makes no difference.
func (f *Filter) Identity() string { return f.identity }

// Size returns the approximate number of bytes of memory that f uses.
func (f *Filter) Size() int {
	const termBytes, stringHeaderBytes = 96, 16
	return termBytes*f.nodes + stringHeaderBytes*f.values + f.bytes + len(f.identity)
}

// Cost estimates the work of matching the messages. The unit is one comparison of short texts.
func (f *Filter) Cost(messages []*message.Message) int {
	const searchedBytesPerUnit = 32
	cost := f.nodes * len(messages)
	if f.searches > 0 {
		for _, m := range messages {
			cost += f.searches * m.Meta.Size() / searchedBytesPerUnit
		}
	}
	return cost
}

// Match reports whether m passes the filter.
func (f *Filter) Match(m *message.Message) bool {
	if m.Meta == nil {
		return f.root.match(nil)
	}
	return f.root.match(m.Meta.Tags)
}

func (t *term) match(tags map[string]string) bool {
	switch t.kind {
	case not:
		return !t.terms[0].match(tags)
	case and:
		for i := range t.terms {
			if !t.terms[i].match(tags) {
				return false
			}
		}
		return true
	case or:
		for i := range t.terms {
			if t.terms[i].match(tags) {
				return true
			}
		}
		return false
	}
	value, isPresent := tags[t.name]
	return t.compare(value, isPresent)
}

// compare applies the comparison t to the value of its tag. The value of a missing tag is empty.
// A comparison with t.value need not look at isPresent, because checkOperands refuses an empty
// t.value, so a missing tag never equals or contains it.
func (t *term) compare(value string, isPresent bool) bool {
	switch t.kind {
	case equal:
		return value == t.value
	case notEqual:
		return value != t.value
	case in:
		return t.lists(value)
	case notIn:
		return !t.lists(value)
	case exists:
		return isPresent
	case notExists:
		return !isPresent
	case startsWith:
		return strings.HasPrefix(value, t.value)
	case endsWith:
		return strings.HasSuffix(value, t.value)
	case contains:
		return strings.Contains(value, t.value)
	}
	return t.compareNumber(value)
}

func (t *term) lists(value string) bool {
	_, isListed := slices.BinarySearch(t.values, value)
	return isListed
}

// compareNumber is like compare for a term whose kind takes a number.
func (t *term) compareNumber(value string) bool {
	order, areNumbers := compareDecimals(value, t.value)
	if !areNumbers {
		return false
	}
	switch t.kind {
	case greater:
		return order > 0
	case greaterOrEqual:
		return order >= 0
	case less:
		return order < 0
	default:
		return order <= 0
	}
}
