package config

import (
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
)

// DirPlaceholder stands for the directory of the configuration file at the start of a path. Unlike
// a relative path, such a path does not depend on the working directory.
const DirPlaceholder = "{config_dir}"

// expandDir returns the absolute form of a path that begins with DirPlaceholder. It returns the
// path unchanged if there is no placeholder or no configuration file.
func expandDir(path, configFile string) string {
	rest, found := strings.CutPrefix(path, DirPlaceholder)
	if !found || configFile == "" {
		return path
	}
	path = filepath.Join(filepath.Dir(configFile), rest)
	if absolute, err := filepath.Abs(path); err == nil {
		return absolute
	}
	return path
}

// findFilesBeside replaces each relative name of a file that is missing in the working directory,
// but exists beside the configuration file. A service rarely runs in the directory of its settings.
func (c *Config) findFilesBeside(configFile string) {
	visitFileNames(reflect.ValueOf(c), func(name *string) { *name = findFile(*name, configFile) })
}

// findFile is like findFilesBeside for one name. Both also replace DirPlaceholder.
func findFile(name, configFile string) string {
	name = expandDir(name, configFile)
	beside := filepath.Join(filepath.Dir(configFile), name)
	if configFile != "" && !filepath.IsAbs(name) && !isFile(name) && isFile(beside) {
		return beside
	}
	return name
}

// Files returns the existing files that the settings name.
func (c *Config) Files() (names []string) {
	add := func(name string) string {
		if isFile(name) {
			names = append(names, name)
		}
		return name
	}
	visitFileNames(reflect.ValueOf(c), func(name *string) { add(*name) })
	mapPostgresFiles(c.PostgresURL, add)
	return names
}

// These patterns match the name and the value of a parameter, in the two forms of postgres.url.
var (
	postgresURLParameter = regexp.MustCompile(`([?&]\w+=)([^&]*)`)
	postgresKeyword      = regexp.MustCompile(`(\w+\s*=\s*)('(?:[^'\\]|\\.)*'|(?:[^\s\\]|\\.)*)`)
)

// mapPostgresFiles replaces each file name in the address of a database with the result of rename.
func mapPostgresFiles(address Secret, rename func(string) string) Secret {
	pattern := postgresKeyword
	decode := strings.NewReplacer(`\\`, `\`, `\'`, `'`, `'`, "").Replace
	encode := func(name string) string { return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(name) + "'" }
	if scheme, _, _ := strings.Cut(string(address), "://"); scheme == "postgres" || scheme == "postgresql" {
		pattern = postgresURLParameter
		decode = func(value string) string {
			name, _ := url.PathUnescape(value) // checkPostgres reports an invalid URL.
			return name
		}
		encode = func(name string) string { return strings.ReplaceAll(url.QueryEscape(name), "+", "%20") }
	}
	return Secret(pattern.ReplaceAllStringFunc(string(address), func(parameter string) string {
		groups := pattern.FindStringSubmatch(parameter)
		switch strings.Trim(groups[1], "?&= \t") {
		case "sslrootcert", "sslcert", "sslkey", "passfile", "servicefile":
			name := decode(groups[2])
			if renamed := rename(name); renamed != name {
				return groups[1] + encode(renamed)
			}
		}
		return parameter
	}))
}

func isFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.IsDir()
}

// visitFileNames calls visit for each field below v that has the placeholder FILE and is not empty.
func visitFileNames(v reflect.Value, visit func(name *string)) {
	v = reflect.Indirect(v)
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			visitFileNames(v.Index(i), visit)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			value = reflect.Indirect(value)
			switch {
			case !field.IsExported():
			case value.Kind() != reflect.String:
				visitFileNames(value, visit)
			case field.Tag.Get("placeholder") == "FILE" && value.Len() > 0:
				visit(value.Addr().Interface().(*string))
			}
		}
	}
}
