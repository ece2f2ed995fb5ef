package config

import (
	"os"
	"path/filepath"
	"reflect"
)

// findFilesBeside replaces each relative name of a file that is missing in the working directory,
// but exists beside the configuration file. A service rarely runs in the directory of its settings.
func (c *Config) findFilesBeside(configFile string) {
	if configFile == "" {
		return
	}
	visitFileNames(reflect.ValueOf(c), func(name *string) {
		beside := filepath.Join(filepath.Dir(configFile), *name)
		if !filepath.IsAbs(*name) && !isFile(*name) && isFile(beside) {
			*name = beside
		}
	})
}

// Files returns the existing files that the settings name.
func (c *Config) Files() (names []string) {
	visitFileNames(reflect.ValueOf(c), func(name *string) {
		if isFile(*name) {
			names = append(names, *name)
		}
	})
	return names
}

func isFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.IsDir()
}

// visitFileNames calls visit for each field below v that has the placeholder FILE and is not empty.
func visitFileNames(v reflect.Value, visit func(name *string)) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			visitFileNames(v.Index(i), visit)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			switch value = reflect.Indirect(value); {
			case !field.IsExported():
			case value.Kind() != reflect.String:
				visitFileNames(value, visit)
			case field.Tag.Get("placeholder") == "FILE" && value.Len() > 0:
				visit(value.Addr().Interface().(*string))
			}
		}
	}
}
