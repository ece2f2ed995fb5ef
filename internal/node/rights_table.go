package node

import (
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"

	"gopush/internal/access/auth"
	"gopush/internal/config"
	"gopush/internal/namespace"
)

// DescribeRights returns a table of what clients may do in each namespace of cfg, after
// inheritance and defaults. Each line is a TOML comment.
func DescribeRights(cfg *config.Config) string {
	var out strings.Builder
	out.WriteString("\n## Resulting rights of clients\n\n# A key gets the row with its longest prefix.\n#\n")
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "# prefix\tsubscribe\tpublish\thistory\tpresence\texpire")
	access := newAccess(cfg, cfg.NamespaceTable())
	access.PersonalPrefix = "" // Personal keys are described below the table.
	for prefix, policy := range access.Namespaces.All() {
		rights, forCentrifuge := access.RightsOf(prefix, false), access.RightsOf(prefix, true)
		name, expire := strconv.Quote(prefix), config.Duration(policy.Expire)
		fmt.Fprintf(table, "# %s\t%s\t%v\n", name, strings.Join(rights[:], "\t"), expire)
		if forCentrifuge != rights {
			fmt.Fprintf(table, "# %s for Centrifuge clients\t%s\t%v\n", name, strings.Join(forCentrifuge[:], "\t"), expire)
		}
	}
	table.Flush()
	out.WriteString("#\n")
	if cfg.NamespaceSeparator != "" {
		fmt.Fprintf(&out, "# The row \"\" applies only to keys without %q. Clients cannot use other keys that have no row.\n", cfg.NamespaceSeparator)
	}
	if anyPolicy(access.Namespaces, func(p *namespace.Policy) bool { return p.Resume != namespace.ResumeDefault }) {
		out.WriteString("# Where resume is always or requested, subscribers can read the stored messages, whatever history says.\n")
	}
	if anyPolicy(access.Namespaces, func(p *namespace.Policy) bool { return p.Markers != namespace.MarkersDefault }) {
		out.WriteString("# Where a namespace sets subscribe_markers, those markers decide only who may subscribe.\n")
	}
	if !cfg.RulesIgnoreMarkers && anyPolicy(access.Namespaces, func(p *namespace.Policy) bool { return p.Markers == namespace.MarkersDefault }) {
		out.WriteString("# Where a namespace grants a right, the markers $ and # reserve keys such as $a and a#17.\n")
	}
	if cfg.PersonalKeyPrefix != "" {
		fmt.Fprintf(&out, "# A key that begins with %q is reserved for the user whose ID follows.\n", cfg.PersonalKeyPrefix)
		if expire := access.Namespaces.ExpireOf(cfg.PersonalKeyPrefix); expire != access.Namespaces.For(cfg.PersonalKeyPrefix).Expire {
			fmt.Fprintf(&out, "# Such a key keeps its messages for %v.\n", config.Duration(expire))
		}
	}
	for _, prefix := range access.Namespaces.PersonalPrefixes() {
		if prefix != cfg.PersonalKeyPrefix {
			fmt.Fprintf(&out, "# A key that begins with %q is the inbox of the user whose ID follows.\n", prefix)
		}
	}
	for prefix, policy := range access.Namespaces.All() {
		if policy.IsPersonal {
			fmt.Fprintf(&out, "# A key of the row %q is reserved for the user whose ID follows its first #.\n", prefix)
		}
	}
	for _, app := range cfg.Pusher {
		fmt.Fprintf(&out, "# Pusher clients ignore this table. Anybody can read the public channels that begin with %q.\n", app.KeyPrefix())
	}
	return out.String()
}

// DescribeKeptKeys returns a warning if an erasure keeps keys of cfg that must name their users,
// and "" otherwise.
func DescribeKeptKeys(cfg *config.Config) string {
	return auth.KeptKeysWarning(newAccess(cfg, cfg.NamespaceTable()).KeptPrefixes())
}

// anyPolicy reports whether the function "matches" returns true for any policy of table.
func anyPolicy(table *namespace.Table, matches func(*namespace.Policy) bool) bool {
	for _, policy := range table.All() {
		if matches(policy) {
			return true
		}
	}
	return false
}
