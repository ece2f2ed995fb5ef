package repository_test

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

var (
	codeBlock   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan    = regexp.MustCompile("`[^`\n]*`")
	link        = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading     = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	notInAnchor = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)

	// citation matches the path of a page, which may be followed by an anchor, or by a comma and
	// a heading in quotation marks.
	citation = regexp.MustCompile(`(docs/[\w/-]+\.md)(?:#([\w-]+)|, \\?"([^"\\]+))?`)

	// webAddress matches a URL, which may contain the path of another project's page.
	webAddress = regexp.MustCompile(`https://[^\s)]+`)

	// indexEntry matches a table row or a list item that begins with a link to a page.
	indexEntry = regexp.MustCompile(`(?m)^[|-] \[[^]]+\]\(([^)#]+\.md)\)`)

	// commentBreak matches a line break inside a comment.
	commentBreak = regexp.MustCompile(`\n\s*(//|#) `)
)

// textFiles returns the content of the repository's text files by their paths.
var textFiles = sync.OnceValues(func() (map[string]string, error) {
	skipped := []string{".git", ".deps", "bin", "dist", "gopush-data", "node_modules", "testdata"}
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS("."), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && slices.Contains(skipped, entry.Name()) {
			return fs.SkipDir
		}
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(name)
		if !slices.Contains(content, 0) {
			files[name] = string(content)
		}
		return err
	})
	return files, err
})

func readTextFiles(t *testing.T) map[string]string {
	t.Helper()
	files, err := textFiles()
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// readPages returns the text of each Markdown page by its path.
func readPages(t *testing.T) map[string]string {
	t.Helper()
	pages := maps.Clone(readTextFiles(t))
	maps.DeleteFunc(pages, func(name, _ string) bool { return path.Ext(name) != ".md" })
	return pages
}

// anchor returns the link anchor that GitHub generates for a heading.
func anchor(title string) string {
	text := notInAnchor.ReplaceAllString(strings.ToLower(link.ReplaceAllString(title, "")), "")
	return strings.ReplaceAll(strings.TrimSpace(text), " ", "-")
}

// hasAnchor reports whether a heading of the page has the given anchor.
func hasAnchor(page, want string) bool {
	headings := heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1)
	return slices.ContainsFunc(headings, func(h []string) bool { return anchor(h[1]) == want })
}

// localLinks returns the targets of a page's links to the repository, as paths from its root with
// an optional anchor.
func localLinks(name, page string) (targets []string) {
	page = codeSpan.ReplaceAllString(codeBlock.ReplaceAllString(page, ""), "code")
	for _, found := range link.FindAllStringSubmatch(page, -1) {
		switch target := found[1]; {
		case strings.HasPrefix(target, "#"):
			targets = append(targets, name+target)
		case !strings.Contains(target, "://"):
			targets = append(targets, path.Join(path.Dir(name), target))
		}
	}
	return targets
}

func TestDocLinksResolve(t *testing.T) {
	t.Parallel()
	pages := readPages(t)
	for name, page := range pages {
		for _, target := range localLinks(name, page) {
			file, want, _ := strings.Cut(target, "#")
			if _, err := os.Stat(filepath.FromSlash(file)); err != nil {
				t.Errorf("%s links to %s: %v", name, target, err)
			} else if want != "" && !hasAnchor(pages[file], want) {
				t.Errorf("%s links to %s, which has no such heading", name, target)
			}
		}
	}
}

// Help texts, errors, alerts, comments and the man page cite only pages and headings that exist.
func TestCitedPagesExist(t *testing.T) {
	t.Parallel()
	files := readTextFiles(t)
	for name, text := range files {
		text = webAddress.ReplaceAllString(text, "")
		for _, found := range citation.FindAllStringSubmatch(commentBreak.ReplaceAllString(text, " "), -1) {
			page, exists := files[found[1]]
			if want := found[2] + anchor(found[3]); !exists {
				t.Errorf("%s names %s, which does not exist", name, found[1])
			} else if want != "" && !hasAnchor(page, want) {
				t.Errorf("%s names %s#%s, which has no such heading", name, found[1], want)
			}
		}
	}
}

// The sidebar of the website is built from the index, so a page that it omits cannot be found.
func TestEveryPageIsInTheIndex(t *testing.T) {
	t.Parallel()
	const index = "docs/README.md"
	pages := readPages(t)
	listed := []string{index}
	for _, entry := range indexEntry.FindAllStringSubmatch(pages[index], -1) {
		listed = append(listed, path.Join("docs", entry[1]))
	}
	for name := range pages {
		if strings.HasPrefix(name, "docs/") && !slices.Contains(listed, name) {
			t.Errorf("%s needs a row in %s", name, index)
		}
	}
}

// Removing the rpm leaves behind each folder that the package does not list.
func TestPackageListsEveryFolderOfTheManual(t *testing.T) {
	t.Parallel()
	const list = "packaging/nfpm.yaml"
	files := readTextFiles(t)
	folders := map[string]bool{}
	for name := range files {
		if strings.HasPrefix(name, "docs/") {
			folders[path.Dir(name)] = true
		}
	}
	for folder := range folders {
		if line := "{dst: /usr/share/doc/gopush/" + folder + ", type: dir}"; !strings.Contains(files[list], line) {
			t.Errorf("%s needs the entry %s", list, line)
		}
	}
}
