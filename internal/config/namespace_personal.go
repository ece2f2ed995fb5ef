package config

import (
	"fmt"
	"strings"

	"gopush/internal/namespace"
)

// Personal returns the prefixes of the namespaces that set personal = true.
func (list Namespaces) Personal() (prefixes []string) {
	for _, n := range list {
		if valueOrZero(n.Personal) {
			prefixes = append(prefixes, valueOrZero(n.Prefix))
		}
	}
	return prefixes
}

// checkPersonalNamespaces reports the settings that contradict the setting personal.
func (c *Config) checkPersonalNamespaces(add func(name, text string)) {
	table := c.NamespaceTable()
	for _, n := range c.Namespaces {
		prefix := valueOrZero(n.Prefix)
		if problem := c.describePersonalConflict(&n, table.For(prefix)); problem != "" {
			add(namespaceLabel(prefix), problem)
		}
	}
	if p := table.For(c.PersonalKeyPrefix); p.IsPersonal && hasTextAfterMarker(c.PersonalKeyPrefix) {
		add("personal_key_prefix", "must have only one #, because "+describePersonalRule(p))
	}
}

// describePersonalConflict returns why n, whose keys have the policy p, contradicts the setting
// personal. It returns "" if there is no contradiction.
func (c *Config) describePersonalConflict(n *Namespace, p *namespace.Policy) string {
	switch prefix := valueOrZero(n.Prefix); {
	case n.Personal != nil && hasTextAfterMarker(prefix):
		return "personal cannot be set here, because the text after the first # of the prefix would be a part of a user's ID"
	case n.Personal != nil && !p.IsPersonal && prefix != "" && (prefix == p.PersonalPrefix || prefix == c.PersonalKeyPrefix):
		return "personal = false cannot be set for personal_key_prefix, or for an inbox whose prefix ends in #; give the shared keys a prefix without #"
	case !p.IsPersonal:
		return ""
	case n.Personal != nil && overlaps(prefix, eventsKey):
		return fmt.Sprintf(`personal = true needs a prefix such as "inbox:", because this one overlaps %s, the key of the events`, eventsKey)
	case n.RequireOwner != nil && !*n.RequireOwner:
		return "require_owner = false is not possible, because " + describePersonalRule(p)
	case p.Markers != namespace.MarkersDefault:
		return "subscribe_markers cannot be set or inherited here, because " + describePersonalRule(p)
	case hasTextAfterMarker(p.PersonalPrefix):
		return "the prefix of an inbox must have only one #, because " + describePersonalRule(p)
	}
	return ""
}

func describePersonalRule(p *namespace.Policy) string {
	return namespaceLabel(p.PersonalFrom.Prefix) + " has personal = true, so each key belongs to the user whose ID follows its first #"
}

// hasTextAfterMarker reports whether anything follows the first "#" of prefix.
func hasTextAfterMarker(prefix string) bool {
	_, rest, _ := strings.Cut(prefix, "#")
	return rest != ""
}
