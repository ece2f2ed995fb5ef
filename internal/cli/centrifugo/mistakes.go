package centrifugo

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"gopush/internal/base/charset"
)

// This file finds mistakes that leave a file valid, although it does not mean what it seems to say.
// A mistake that hides an option makes the import fail, because the option may restrict clients.

var (
	paddedName    = regexp.MustCompile(`^( +[\w.]+ *|[\w.]+ +)$`)
	nameWithValue = regexp.MustCompile(`^[\w.]+:\S`)
	placeholder   = regexp.MustCompile(`\$\{[^}]+}|\$\([A-Z_]+\)|\{\{.+}}|^\$[A-Z][A-Z0-9_]+$`)
)

// describeMistypedName returns the error text for a name that only looks like an option's name. For
// other names, it returns "".
func describeMistypedName(name string) string {
	switch mistyped := charset.DescribeMistyped(name); {
	case mistyped != "":
		return "The name is mistyped: " + mistyped + "."
	case paddedName.MatchString(name):
		return "The name begins or ends with a space. Remove the space."
	case nameWithValue.MatchString(name):
		return "The name has run into its value. Put a space after the colon."
	}
	return ""
}

// checkSections makes the import fail if a section has a value instead of options. YAML reads the
// content of a section as text if no ordinary space follows its colon. Names such as engine are
// options of one version and sections of the other, so they may have an ordinary value.
func (o *options) checkSections(ofOtherVersion []string) {
	for _, found := range o.all {
		isLeftover := slices.Contains(ofOtherVersion, found.name) && !nameWithValue.MatchString(fmt.Sprint(found.value))
		if found.isRead || found.isVariable || isZero(found.value) || isLeftover {
			continue
		}
		section := o.paths[found] + "."
		if slices.ContainsFunc(o.sought, func(path string) bool { return strings.HasPrefix(path, section) }) {
			found.isRead = true
			o.fail("The value must be a table of options. In YAML, each colon needs an ordinary space after it, not U+00A0 (no-break space).", found.name)
		}
	}
}

// reportPlaceholders notes the values that a deployment tool would have replaced.
func (o *options) reportPlaceholders() {
	for _, found := range o.all {
		text := reference.ReplaceAllString(fmt.Sprint(found.value), "") // The import replaces these itself.
		// The options in a list of tables are checked one by one.
		if found.isRead && !strings.HasPrefix(text, "[map[") && placeholder.MatchString(text) {
			o.note("The value seems to have a placeholder, such as ${NAME}, which neither the import nor gopush replaces. "+
				"Fill it in, and run the command again.", found.name)
		}
	}
}
