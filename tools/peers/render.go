package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// The results on the page are between these marks. All other text stays as it is.
const (
	beginMark = "<!-- generated -->\n"
	keysMark  = "<!-- generated: keys -->\n"
	endMark   = "<!-- end -->"
)

// render writes the results into docs/benchmarks.md, between its marks, and the plots into docs/plots.
func render(root, results string) error {
	outcomes, err := loadAll(results)
	if err != nil {
		return err
	}
	plots := filepath.Join(root, "docs", "plots")
	parts := []string{machines(outcomes), "### Targets\n", targetTable(outcomes)}
	for _, s := range sections() {
		if err := s.draw(plots, outcomes); err != nil {
			return err
		}
		parts = append(parts, s.markdown(outcomes))
	}
	page := filepath.Join(root, "docs", "benchmarks.md")
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	var keys outcome
	if err := load(results, keysID, &keys); err != nil {
		return err
	}
	filled, err := fill(string(text), beginMark, strings.Join(parts, "\n"))
	if err == nil {
		filled, err = fill(filled, keysMark, keysMarkdown(&keys))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", page, err)
	}
	return os.WriteFile(page, []byte(filled), 0o644)
}

// loadAll reads the outcomes of all workloads; those that were not measured are empty.
func loadAll(results string) (map[string]*outcome, error) {
	outcomes := map[string]*outcome{}
	for _, s := range sections() {
		for _, w := range s.workloads {
			o := &outcome{}
			if err := load(results, w.id, o); err != nil {
				return nil, err
			}
			outcomes[w.id] = o
		}
	}
	return outcomes, nil
}

// machines says where and with what all was measured, and of each what, if that was not one run.
func machines(outcomes map[string]*outcome) string {
	var texts []string
	measured := map[string][]string{}
	for _, s := range sections() {
		for _, w := range s.workloads {
			if o := outcomes[w.id]; len(o.Series) > 0 {
				text := o.Machine.String()
				if measured[text] == nil {
					texts = append(texts, text)
				}
				measured[text] = append(measured[text], w.id)
			}
		}
	}
	switch len(texts) {
	case 0:
		return "Nothing was measured.\n"
	case 1:
		return texts[0] + "\n"
	}
	for i, text := range texts {
		texts[i] = "- " + strings.Join(measured[text], ", ") + ": " + text
	}
	return strings.Join(texts, "\n") + "\n"
}

// markdown is the title of a section, what it is about, its commands, its table and its plot.
func (s *section) markdown(outcomes map[string]*outcome) string {
	var b strings.Builder
	fmt.Fprintf(&b, "### %s\n\n", s.title)
	if s.about != "" {
		fmt.Fprintf(&b, "%s\n\n", s.about)
	}
	for _, w := range s.workloads {
		args := cmp.Or(outcomes[w.id].Args, w.args)
		if strings.HasPrefix(args, failoverArgs) {
			fmt.Fprintf(&b, "    gopush bench %s --end HOW --registry REGISTRY\n", args)
			continue
		}
		fmt.Fprintf(&b, "    gopush bench %s --subject SERVER\n", args)
	}
	fmt.Fprintf(&b, "\n%s\n![%s](plots/%s.svg)\n", s.table(outcomes), s.title, s.id)
	return b.String()
}

// fill replaces what is between the mark begin and the next end mark of page by results.
func fill(page, begin, results string) (string, error) {
	before, rest, found := strings.Cut(page, begin)
	_, after, ended := strings.Cut(rest, endMark)
	if !found || !ended {
		return "", fmt.Errorf("no %q with %q behind it; put them where the results belong", strings.TrimSpace(begin), endMark)
	}
	return before + begin + "\n" + strings.Trim(results, "\n") + "\n\n" + endMark + after, nil
}
