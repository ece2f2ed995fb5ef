package kernel

// goRuntime returns nil in an ordinary build. "make simulate" replaces this file.
func goRuntime() patchedRuntime { return nil }
