// Package lib holds the scripts and styles that the pages of all examples share.
package lib

import (
	"embed"
	"net/http"
)

//go:embed public
var files embed.FS

// Handler serves the folder public at /lib/public/.
func Handler() http.Handler { return http.StripPrefix("/lib", http.FileServerFS(files)) }
