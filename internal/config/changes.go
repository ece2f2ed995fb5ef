package config

import (
	"reflect"
	"slices"
)

// Changes returns the names of the settings that differ between two configurations. A running node
// can apply the reloadable settings, while the fixed settings require a restart. The content of
// certificate files may have changed even if no setting has.
func Changes(old, next Config) (reloadable, fixed []string) {
	for _, s := range settings() {
		before, after := s.value(&old), s.value(&next)
		switch {
		case reflect.DeepEqual(before.Interface(), after.Interface()):
		case s.isReloadable(before, after):
			reloadable = append(reloadable, s.name)
		default:
			fixed = append(fixed, s.name)
		}
	}
	return reloadable, fixed
}

// Reloaded returns the configuration that is in effect after a reload. The result is the old
// configuration, with the reloadable settings taken from the next configuration.
func Reloaded(old, next Config) Config {
	names, _ := Changes(old, next)
	for _, s := range settings() {
		if slices.Contains(names, s.name) {
			s.value(&old).Set(s.value(&next))
		}
	}
	return old
}

// isReloadable reports whether the setting's reload tag allows a running node to change from the
// first value to the second.
func (s setting) isReloadable(before, after reflect.Value) bool {
	switch s.Tag.Get("reload") {
	case "yes":
		return true
	case "tls":
		return reflect.DeepEqual(withoutTLSFiles(before), withoutTLSFiles(after))
	}
	return false
}

// withoutTLSFiles returns the addresses without their TLS file names, keeping only whether TLS is
// on.
func withoutTLSFiles(addresses reflect.Value) (kept []Address) {
	for _, a := range addresses.Interface().([]Address) {
		if a.TLS() {
			a.TLSCert, a.TLSKey, a.ClientCA = "on", "on", ""
		}
		kept = append(kept, a)
	}
	return kept
}
