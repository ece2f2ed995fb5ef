// Package centrifugo translates a configuration of Centrifugo 5 or 6 to the settings of gopush.
//
//	file (JSON, YAML, TOML) ─┐                         ┌─> settings
//	                         ├─> options ─> translate ─┼─> notes: what the operator must do
//	CENTRIFUGO_… variables ──┘                         └─> failures
//
// The options of version 5 are renamed to those of version 6, so one translation serves both. Three
// rules keep the result safe:
//
//   - Reading an option marks it. Every option that is still unmarked at the end gets a note.
//   - An option that restricts clients is either translated exactly, or makes the import fail.
//   - Where the defaults of gopush allow more than those of Centrifugo, the result overrides them.
//
// The test TestImportDecidesAsCentrifugo in test/apps compares the decisions of nodes with a model
// of Centrifugo.
package centrifugo

import (
	"errors"
	"fmt"
	"slices"
)

// Source is a configuration of Centrifugo.
type Source struct {
	FileName string // its extension selects the format
	Content  []byte // empty if the variables are the whole configuration
	Environ  []string
	Version  int // 5 or 6; with 0, the names of the options decide
}

// Result is a configuration of gopush.
type Result struct {
	Version int    // of Centrifugo
	Notes   []Note // about the options that were not translated, or not exactly
	// Failures lists the options that cannot be translated safely, or whose values are invalid. If
	// there are any, the result has no settings.
	Failures []Note

	output
}

// Import translates a configuration. It returns an error if the file cannot be parsed, or if the
// version of Centrifugo is unclear. The caller must check Result.Failures, too.
func Import(source Source) (Result, error) {
	var document map[string]any
	if len(source.Content) > 0 {
		var err error
		if document, err = parseDocument(source.FileName, source.Content); err != nil {
			return Result{}, fmt.Errorf("%s: %w", source.FileName, err)
		}
	}
	chosen, other := translate(6, document, source.Environ), translate(5, document, source.Environ)
	version, err := source.Version, error(nil)
	if version == 0 {
		version, err = detectVersion(other, chosen)
	}
	if version == 5 {
		chosen, other = other, chosen
	}
	if err != nil {
		return Result{}, err
	} else if len(chosen.unread()) == len(chosen.all) && len(chosen.failures) == 0 {
		return Result{}, fmt.Errorf("neither the file nor the environment has an option of Centrifugo %s", versionText(source.Version))
	}
	chosen.reportUnknown(other)
	result := Result{Version: version, Notes: chosen.notes, Failures: chosen.failures}
	if len(result.Failures) == 0 {
		result.output = chosen.output
	}
	return result, nil
}

func versionText(version int) string {
	if version == 0 {
		return "5 or 6"
	}
	return fmt.Sprint(version)
}

// translation holds the options of Centrifugo, and the settings that have been derived so far.
type translation struct {
	*options
	output
	version int

	proxies         proxies
	isInsecure      bool // client.insecure
	hasShortSecret  bool
	clientsPublish  bool // whether clients may publish in any namespace
	hasUserChannels bool // whether any namespace has user-limited channels
}

// translate translates a configuration on the assumption that it is of the given version.
func translate(version int, document map[string]any, environ []string) *translation {
	t := &translation{options: newOptions(version, document, environ), version: version}
	t.isInsecure = t.isOn("client.insecure")
	t.translateListeners()
	t.translateClients()
	t.translateTokens()
	t.translateProxies()
	t.translateNamespaces()
	t.translateProxyOptions()
	t.translateLimits()
	t.translateStore()
	t.translateProcess()
	t.reportUnsupported()
	t.reportPlaceholders()
	return t
}

// knownOnlyTo returns the names of the options that t has read, and that other does not know.
func (t *translation) knownOnlyTo(other *translation) []string {
	isRead := map[string]bool{}
	for _, o := range t.all {
		isRead[o.name] = o.isRead
	}
	return slices.DeleteFunc(other.unread(), func(name string) bool { return !isRead[name] })
}

// detectVersion returns the version that knows the options. Version 6 ignores the options of
// version 5, so a file may still have a few of them. Any other mixture is an error, because an
// option that Centrifugo has ignored must not take effect.
func detectVersion(as5, as6 *translation) (int, error) {
	only5, only6 := as5.knownOnlyTo(as6), as6.knownOnlyTo(as5)
	switch {
	case len(only5) == 0 || len(only6) > len(only5):
		return 6, nil
	case len(only6) == 0:
		return 5, nil
	}
	return 0, errors.New(only5[0] + " is an option of Centrifugo 5, but " + only6[0] + " is an option of Centrifugo 6; " +
		"name the version that you run with --from 5 or --from 6")
}

// reportUnknown adds notes about the options that the translation has not read.
func (t *translation) reportUnknown(other *translation) {
	ofOther := other.knownOnlyTo(t)
	t.checkSections(ofOther)
	t.note(fmt.Sprintf("Centrifugo %d ignores the options of version %d, and so does the import. "+
		"If you need one, rename it and run the command again.", t.version, other.version), ofOther...)
	t.note(fmt.Sprintf("Unknown to the open-source Centrifugo %s, which ignores it. Check the spelling. "+
		"If your edition or version restricts clients with it, gopush does not enforce that restriction.",
		map[int]string{5: "5", 6: "6.10"}[t.version]),
		slices.DeleteFunc(t.unread(), func(name string) bool { return slices.Contains(ofOther, name) })...)
}

// Note tells the operator what to do about some options.
type Note struct {
	Options []string // as the operator wrote them
	Text    string
}

// report collects notes and failures. Options with the same text share one entry.
type report struct{ notes, failures []Note }

func (r *report) note(text string, names ...string) { r.notes = addNote(r.notes, text, names) }

func (r *report) fail(text string, names ...string) { r.failures = addNote(r.failures, text, names) }

// hasFailed reports whether there is a failure about the named option.
func (r *report) hasFailed(name string) bool {
	return slices.ContainsFunc(r.failures, func(n Note) bool { return slices.Contains(n.Options, name) })
}

func addNote(notes []Note, text string, names []string) []Note {
	for _, name := range names {
		i := slices.IndexFunc(notes, func(n Note) bool { return n.Text == text })
		if i < 0 {
			i, notes = len(notes), append(notes, Note{Text: text})
		}
		if !slices.Contains(notes[i].Options, name) {
			notes[i].Options = append(notes[i].Options, name)
		}
	}
	return notes
}
