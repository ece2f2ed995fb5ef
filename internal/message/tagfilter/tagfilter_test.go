package tagfilter_test

import (
	"encoding/json"
	"fmt"
	"math/big"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"gopush/internal/message"
	"gopush/internal/message/tagfilter"
)

func tagged(tags map[string]string) *message.Message {
	return &message.Message{Meta: &message.Meta{Tags: tags}}
}

func fromJSON(t *testing.T, text string) (*tagfilter.Filter, error) {
	t.Helper()
	var root tagfilter.Node
	if err := json.Unmarshal([]byte(text), &root); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return tagfilter.New(&root)
}

func TestComparisons(t *testing.T) {
	t.Parallel()
	// The three digits say whether the tags a=abc, a=10 and no tags pass.
	messages := []*message.Message{tagged(map[string]string{"a": "abc"}), tagged(map[string]string{"a": "10"}), {}}
	for text, want := range map[string]string{
		`"cmp":"eq","val":"abc"`: "100", `"cmp":"neq","val":"abc"`: "011",
		`"cmp":"in","vals":["x","10"]`: "010", `"cmp":"in","vals":[""]`: "001", `"cmp":"nin","vals":["abc",""]`: "010",
		`"cmp":"ex"`: "110", `"cmp":"nex"`: "001",
		`"cmp":"sw","val":"ab"`: "100", `"cmp":"ew","val":"ab"`: "000", `"cmp":"ew","val":"0"`: "010", `"cmp":"ct","val":"b"`: "100",
		`"cmp":"gt","val":"9"`: "010", `"cmp":"gt","val":"10"`: "000", `"cmp":"gte","val":"10.0"`: "010",
		`"cmp":"lt","val":"10"`: "000", `"cmp":"lte","val":"+010"`: "010", `"cmp":"lt","val":"1e3"`: "000",
		`"cmp":"gt","val":"1e3"`:                                                         "000",
		`"op":"not","nodes":[{"key":"a","cmp":"gt","val":"9"}]`:                          "101",
		`"op":"and","nodes":[{"key":"a","cmp":"ex"},{"key":"a","cmp":"neq","val":"10"}]`: "100",
		`"op":"or","nodes":[{"key":"a","cmp":"nex"},{"key":"a","cmp":"eq","val":"10"}]`:  "011",
	} {
		f, err := fromJSON(t, `{"key":"a",`+text+`}`)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		for i, m := range messages {
			if got := f.Match(m); got != (want[i] == '1') {
				t.Errorf("%s: Match(%+v) = %t", text, m.Meta, got)
			}
		}
	}
}

func TestNumbersAreComparedExactly(t *testing.T) {
	t.Parallel()
	number := rapid.StringMatching(`[-+]?[019]{1,25}(\.[019]{1,19})?`)
	rapid.Check(t, func(t *rapid.T) {
		a, b := number.Draw(t, "tag"), number.Draw(t, "value")
		x, _ := new(big.Rat).SetString(a)
		y, _ := new(big.Rat).SetString(b)
		for sign, want := range map[string]bool{"<": x.Cmp(y) < 0, "<=": x.Cmp(y) <= 0, ">": x.Cmp(y) > 0, ">=": x.Cmp(y) >= 0} {
			if f, err := tagfilter.Parse([]string{"n" + sign + b}); err != nil || f.Match(tagged(map[string]string{"n": a})) != want {
				t.Fatalf("%s %s %s is not %t: %v", a, sign, b, want, err)
			}
		}
	})
}

func TestBadTreesAreRefusedWithTheCause(t *testing.T) {
	t.Parallel()
	const leaf = `{"key":"a","cmp":"ex"}`
	nested := func(levels int) string {
		return strings.Repeat(`{"op":"not","nodes":[`, levels-1) + leaf + strings.Repeat("]}", levels-1)
	}
	wide := func(nodes int) string {
		return `{"op":"or","nodes":[` + strings.Repeat(leaf+",", nodes-2) + leaf + "]}"
	}
	list := func(values int) string {
		return `{"key":"a","cmp":"in","vals":[` + strings.Repeat(`"",`, values-1) + `""]}`
	}
	long := func(bytes int) string { return `{"key":"a","cmp":"eq","val":"` + strings.Repeat("x", bytes-1) + `"}` }
	for text, want := range map[string]string{
		nested(tagfilter.MaxDepth): "<nil>", nested(tagfilter.MaxDepth + 1): "8 levels",
		wide(tagfilter.MaxNodes): "<nil>", wide(tagfilter.MaxNodes + 1): "64 comparisons",
		list(tagfilter.MaxValues): "<nil>", list(tagfilter.MaxValues + 1): "512 values",
		long(tagfilter.MaxBytes): "<nil>", long(tagfilter.MaxBytes + 1): "8192 bytes",

		`{}`:                               "unknown comparison",
		`{"op":"and","nodes":[null]}`:      "unknown comparison",
		`{"op":"xor"}`:                     "unknown operator",
		`{"op":"and"}`:                     "at least one node",
		`{"op":"not","nodes":[{},{}]}`:     "exactly one node",
		`{"cmp":"eq","val":"x"}`:           "needs a key",
		`{"key":"a","cmp":"eq"}`:           "needs val,",
		`{"key":"a","cmp":"in","val":"x"}`: "needs vals",
		`{"key":"a","cmp":"ex","val":"x"}`: "neither",

		`{"key":"a","cmp":"nex","vals":["x"]}`:          "neither",
		`{"key":"a","cmp":"in"}`:                        "needs vals",
		`{"key":"a","cmp":"in","val":"x","vals":["x"]}`: "needs vals",
		`{"key":"a","cmp":"eq","val":"x","vals":["x"]}`: "needs val,",
	} {
		if _, err := fromJSON(t, text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.80s: %v, want %q", text, err, want)
		}
	}
}

func TestConditionsEqualTheirTrees(t *testing.T) {
	t.Parallel()
	for condition, tree := range map[string]string{
		`a=y,x`:           `{"key":"a","cmp":"in","vals":["x","y"]}`,
		` a == x y , z `:  `{"key":"a","cmp":"in","vals":["x y","z"]}`,
		`a!=x!`:           `{"key":"a","cmp":"nin","vals":["x!"]}`,
		`a\=b=x\,y\\,\ ž`: `{"key":"a=b","cmp":"in","vals":["x,y\\"," ž"]}`,
		`a^=x`:            `{"key":"a","cmp":"sw","val":"x"}`,
		`a$=x`:            `{"key":"a","cmp":"ew","val":"x"}`,
		`a*=x`:            `{"key":"a","cmp":"ct","val":"x"}`,
		`a>=-1.5`:         `{"key":"a","cmp":"gte","val":"-1.5"}`,
		`a`:               `{"key":"a","cmp":"ex"}`,
		`a=x\ `:           `{"key":"a","cmp":"in","vals":["x "]}`,
		`!a`:              `{"key":"a","cmp":"nex"}`,
	} {
		got, err := tagfilter.Parse([]string{condition})
		if want, _ := fromJSON(t, tree); err != nil || got.Identity() != want.Identity() {
			t.Errorf("%q is not %s: %v", condition, tree, err)
		}
	}
}

func TestBadConditionsAreRefusedWithTheCause(t *testing.T) {
	t.Parallel()
	for condition, want := range map[string]string{
		``: "names no tag", `=x`: "names no tag", `!`: "names no tag", `a=`: "empty value", `a=x,`: "empty value",
		`a>x`: "not a number", `a^=x,y`: "has a list", `a,b`: "has a list", `a=x\`: "backslash",
		`a=x,b=y`: "misplaced sign", `!a=x`: "misplaced sign", `a=>1`: "misplaced sign",
	} {
		if _, err := tagfilter.Parse([]string{condition}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %q", condition, err, want)
		}
	}
}

// Subscribers share a filter by its identity, so different filters must never have the same one.
func FuzzParse(f *testing.F) {
	f.Add("a=b", "a=b,b", "b")
	f.Add("ab=c", "a=bc", "bc")
	f.Add("a=b,c", `a=b\,c`, "c")
	f.Add("a>1", "a<1", "2")
	f.Fuzz(func(t *testing.T, first, second, value string) {
		a, err1 := tagfilter.Parse(strings.Split(first, "&"))
		b, err2 := tagfilter.Parse(strings.Split(second, "&"))
		if err1 != nil || err2 != nil {
			return
		}
		if m := tagged(map[string]string{"a": value}); a.Match(m) != b.Match(m) && a.Identity() == b.Identity() {
			t.Errorf("%q and %q have the same identity, but differ for %q", first, second, value)
		}
	})
}

func TestOnlyPlainDecimalsAreNumbers(t *testing.T) {
	t.Parallel()
	below, _ := tagfilter.Parse([]string{"n<0"})
	rest, _ := tagfilter.Parse([]string{"n>=0"})
	const negative, notNegative, noNumber = "negative", "not negative", "no number"
	for text, want := range map[string]string{
		"-1": negative, "-0.1": negative, "-0.0": notNegative, "+1": notNegative,
		"": noNumber, "-": noNumber, "1.": noNumber, ".1": noNumber, "1.x": noNumber, "1 ": noNumber, "1e3": noNumber,
		strings.Repeat("1", 200): notNegative, "0." + strings.Repeat("1", 19): notNegative,
		strings.Repeat("1", 201): noNumber, "0." + strings.Repeat("1", 20): noNumber,
	} {
		m := tagged(map[string]string{"n": text})
		if got := below.Match(m); got != (want == negative) {
			t.Errorf("%q < 0 is %t, but the tag is %s", text, got, want)
		}
		if got := rest.Match(m); got != (want == notNegative) {
			t.Errorf("%q >= 0 is %t, but the tag is %s", text, got, want)
		}
	}
}

func TestOnlyASearchCostsMoreForLongerTags(t *testing.T) {
	t.Parallel()
	messages := []*message.Message{tagged(map[string]string{"a": strings.Repeat("x", 3200)})}
	for condition, want := range map[string]int{"a=x": 1, "a*=x": 101} {
		f, _ := tagfilter.Parse([]string{condition})
		if got := f.Cost(messages); got != want {
			t.Errorf("Cost() of %s = %d, want %d", condition, got, want)
		}
	}
}
