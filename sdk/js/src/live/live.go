// Package live embeds the source of the element <gopush-live>, which a node serves at /live.js.
// The file index.js explains the element's parts. This package is not meant for other programs.
//
// The source is JavaScript with types in comments, and has no dependencies, so that a build with
// only Go can serve it. The npm package is compiled from the same files.
package live

import (
	"embed"
	"io/fs"
	"regexp"
)

//go:embed *.js
var files embed.FS

const (
	header = "// This is the element <gopush-live>. It is licensed under the Apache License 2.0.\n"
	footer = "\ndefineElement(new URL(\".\", import.meta.url).href);\n"
)

// Script returns the element as one JavaScript module, so that a page needs only one request.
//
// It joins the files without their imports and exports. The files must therefore have distinct
// top-level names, and must not use each other's names while they load.
func Script() []byte {
	linkage := regexp.MustCompile(`(?m)^import \{[^}]*\} from "\./\w+\.js";\s+|^/\*\* @import .*\s+|^export `)

	script := []byte(header)
	names, _ := fs.Glob(files, "*.js") // Reading embedded files cannot fail.
	for _, name := range names {
		if name == "index.js" {
			continue // The footer takes the place of the npm package's entry.
		}
		source, _ := files.ReadFile(name)
		script = append(script, "\n// ---- "+name+" ----\n\n"...)
		script = append(script, linkage.ReplaceAll(source, nil)...)
	}
	return append(script, footer...)
}
