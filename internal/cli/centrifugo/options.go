package centrifugo

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// variablePrefix begins the names of Centrifugo's environment variables.
const variablePrefix = "CENTRIFUGO_"

// option is one value in the file, or one environment variable.
type option struct {
	name       string // as the operator wrote it, for messages
	value      any
	isVariable bool
	isRead     bool // whether the translation has used or reported the option
}

// options holds a configuration of Centrifugo, and records which options have been read. So an
// option that the translation does not know cannot get lost.
//
// A path is the name of an option in Centrifugo 6, such as client.token.issuer. The path of an
// option in a named table is like channel.namespaces[chat].presence.
type options struct {
	report
	all        []*option          // in the order in which they were added
	byPath     map[string]*option // options in the file; in version 5, also environment variables
	byVariable map[string]*option // in version 6, the environment variables by name
	paths      map[*option]string
	sought     []string // the paths that the translation has looked for
	// custom holds the variables CENTRIFUGO_VAR_…, to which values may refer.
	custom map[string]string
}

// newOptions returns the options of a file and an environment, as the given version reads them.
func newOptions(version int, document map[string]any, environ []string) *options {
	o := &options{
		byPath: map[string]*option{}, byVariable: map[string]*option{}, paths: map[*option]string{}, custom: map[string]string{},
	}
	pathOf := func(name string) string { return name }
	if version == 5 {
		pathOf = pathOfVersion5
	}
	o.addTable("", document, func(name string) (string, string) { return pathOf(name), name })
	for _, entry := range slices.Sorted(slices.Values(environ)) {
		name, value, _ := strings.Cut(entry, "=")
		switch rest, ok := strings.CutPrefix(name, variablePrefix); {
		case strings.HasPrefix(name, variablePrefix+"VAR_"):
			o.custom[name] = value
		case !ok || value == "" || isFromKubernetes(name, value):
		case describeMistypedName(name) != "":
			o.fail(describeMistypedName(name), name)
		case version == 5:
			o.addVariableOfVersion5(pathOf(strings.ToLower(rest)), &option{name: name, value: value, isVariable: true})
		default:
			o.byVariable[name] = &option{name: name, value: value, isVariable: true}
			o.all = append(o.all, o.byVariable[name])
		}
	}
	return o
}

var serviceVariable = regexp.MustCompile(`_SERVICE_(HOST|PORT)|_PORT_\d+_(TCP|UDP)`)

// isFromKubernetes reports whether a variable is one of those that Kubernetes sets for a service
// whose name begins with "centrifugo".
func isFromKubernetes(name, value string) bool {
	if strings.Contains(name, "_NAMESPACES_") || strings.Contains(name, "_PROXIES_") {
		return false // The name of a namespace or a proxy may look like that of a service.
	}
	return serviceVariable.MatchString(name) || strings.HasSuffix(name, "_PORT") && strings.HasPrefix(value, "tcp://")
}

// addTable adds the values in a table and in its nested tables. The function locate returns the
// path and the name of an option, given its dotted name within the outermost table.
func (o *options) addTable(prefix string, table map[string]any, locate func(string) (path, name string)) {
	for _, key := range slices.Sorted(maps.Keys(table)) {
		dotted, value := prefix+strings.ToLower(key), table[key] // Centrifugo ignores the case of names.
		if mistake := describeMistypedName(key); mistake != "" {
			withoutValue, _, _ := strings.Cut(dotted, ":") // The value may be a secret.
			_, name := locate(withoutValue)
			o.fail(mistake, name)
		} else if nested, ok := asTable(value); ok && !strings.HasSuffix(dotted, "_headers") {
			o.addTable(dotted+".", nested, locate)
		} else if value != nil {
			path, name := locate(dotted)
			o.add(path, &option{name: name, value: value})
		}
	}
}

func (o *options) add(path string, added *option) {
	switch earlier := o.byPath[path]; {
	case earlier == nil:
	case added.value == "": // Centrifugo 5 has pairs such as tls_cert and tls_cert_pem.
		return
	case earlier.value == "":
		earlier.isRead = true
	default:
		earlier.isRead, added.isRead = true, true
		o.fail("The option is given twice. Remove one of the two.", earlier.name, added.name)
	}
	o.all, o.byPath[path], o.paths[added] = append(o.all, added), added, path
}

func (o *options) addVariableOfVersion5(path string, variable *option) {
	if overridden := o.byPath[path]; overridden != nil {
		o.all = slices.DeleteFunc(o.all, func(other *option) bool { return other == overridden })
		delete(o.byPath, path)
	}
	o.add(path, variable)
}

var pathSeparators = strings.NewReplacer(".", "_", "-", "_", "[", "_", "]", "")

// variableOf returns the name of the variable that sets a path in Centrifugo 6.
func variableOf(path string) string {
	return variablePrefix + strings.ToUpper(pathSeparators.Replace(path))
}

// find returns the option at path, or nil if it is not set, and marks it as read. A variable
// overrides the file.
func (o *options) find(path string) (found *option) {
	o.sought = append(o.sought, path)
	for _, candidate := range []*option{o.byPath[path], o.byVariable[variableOf(path)]} {
		if candidate != nil {
			candidate.isRead, found = true, candidate
		}
	}
	return found
}

// findAll is like find for several paths. A path that ends in * stands for all unread options that
// begin with the rest of it.
func (o *options) findAll(paths ...string) (found []*option) {
	for _, path := range paths {
		prefix, isPattern := strings.CutSuffix(path, "*")
		if !isPattern {
			if one := o.find(path); one != nil {
				found = append(found, one)
			}
			continue
		}
		variable := variableOf(prefix)
		for _, candidate := range o.all {
			own, hasPath := o.paths[candidate]
			switch {
			case candidate.isRead:
			case hasPath && strings.HasPrefix(own, prefix):
				found = append(found, o.find(own))
			case !hasPath && strings.HasPrefix(candidate.name, variable):
				candidate.isRead, found = true, append(found, candidate)
			}
		}
	}
	return found
}

// nameOf returns the name under which the operator has set path. If the option is not set, it
// returns the path.
func (o *options) nameOf(path string) string {
	if found := o.find(path); found != nil {
		return found.name
	}
	return path
}

// active returns the names of those options at paths that are not off, zero or empty.
func (o *options) active(paths ...string) (names []string) {
	for _, found := range o.findAll(paths...) {
		if !isZero(found.value) {
			names = append(names, found.name)
		}
	}
	return names
}

// advise adds a note about the active options at paths, if there are any.
func (o *options) advise(advice string, paths ...string) {
	if names := o.active(paths...); len(names) > 0 {
		o.note(advice, names...)
	}
}

// refuse makes the import fail if any option at paths is active.
func (o *options) refuse(reason string, paths ...string) {
	if names := o.active(paths...); len(names) > 0 {
		o.fail(reason, names...)
	}
}

// unread returns the names of the options that have not been read.
func (o *options) unread() (names []string) {
	for _, candidate := range o.all {
		if !candidate.isRead {
			names = append(names, candidate.name)
		}
	}
	return names
}
