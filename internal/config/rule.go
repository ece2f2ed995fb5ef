package config

import (
	"errors"
	"slices"
	"strconv"
	"strings"
)

// Rule says what clients of the Centrifuge protocol may do with keys that begin with Prefix. Its
// text form is PREFIX=subscribe:WHO publish:WHO history:WHO. The defaults are subscribe:token and
// publish:nobody, and history defaults to the value of subscribe.
type Rule struct {
	Prefix                      string // if empty, matches all keys that no other prefix matches
	Subscribe, Publish, History string // nobody, token, users or everybody
}

// clientClasses lists the classes of clients that a right can be granted to.
var clientClasses = [...]string{"nobody", "token", "users", "everybody"}

var errRule = errors.New("a rule is PREFIX=subscribe:WHO publish:WHO history:WHO, where WHO is nobody, token, users or everybody; for example, chat/=subscribe:users publish:users")

// String returns r in the form that UnmarshalText accepts.
func (r Rule) String() string {
	return r.Prefix + "=subscribe:" + r.Subscribe + " publish:" + r.Publish + " history:" + r.History
}

// MarshalText implements encoding.TextMarshaler.
func (r Rule) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. The prefix may contain "=".
func (r *Rule) UnmarshalText(text []byte) error {
	at := strings.LastIndexByte(string(text), '=')
	if at < 0 {
		return errRule
	}
	read := Rule{Prefix: string(text[:at])}
	rights := strings.Fields(string(text[at+1:]))
	for _, right := range rights {
		if !read.grant(right) {
			return errRule
		}
	}
	if len(rights) == 0 {
		return errRule
	}
	read.setDefaults()
	*r = read
	return nil
}

// grant sets a right in r from text such as "publish:users". It returns false if the text is
// invalid or the right is already set.
func (r *Rule) grant(right string) bool {
	action, class, _ := strings.Cut(right, ":")
	field := map[string]*string{"subscribe": &r.Subscribe, "publish": &r.Publish, "history": &r.History}[action]
	if field == nil || *field != "" || !slices.Contains(clientClasses[:], class) {
		return false
	}
	*field = class
	return true
}

func (r *Rule) setDefaults() {
	if r.Subscribe == "" {
		r.Subscribe = "token"
	}
	if r.Publish == "" {
		r.Publish = "nobody"
	}
	if r.History == "" {
		r.History = r.Subscribe
	}
}

// limitsReaders reports whether the rule denies some clients the right to subscribe or to read the
// history.
func (r Rule) limitsReaders() bool { return r.Subscribe != "everybody" || r.History != "everybody" }

func (c *Config) checkRules(add func(name, text string)) {
	seen := map[string]bool{}
	for _, r := range c.Rules {
		if seen[r.Prefix] {
			add("rules", "the prefix "+strconv.Quote(r.Prefix)+" is given twice")
		}
		seen[r.Prefix] = true
		if problem := diagnosePrefix(r.Prefix); problem != "" {
			add("rules", "the rule for "+strconv.Quote(r.Prefix)+" would protect nothing: "+problem)
		}
	}
	if prefix := c.PersonalKeyPrefix; prefix != "" && !strings.HasSuffix(prefix, "#") {
		add("personal_key_prefix", "must end with #, as in # or inbox:#")
	}
}
