// Package settings has the one table of ostor's settings (table.go). Flags, variables, the keys of
// files, what an agent passes to its children, ostor config, the console and the reference all
// follow from it. CONTRIBUTING.md says how to add a row.
//
// The package says what a text means for a setting, and reads no source of settings itself.
// cmd/internal/config reads the sources of a host, and package stored reads those in the store.
//
// The table never changes, so any goroutine may use it.
package settings
