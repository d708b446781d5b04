// Package settings has the one table of ostor's settings (table.go). Flags, variables, the keys of
// files, what an agent passes to its children, ostor config, the console and the reference all
// follow from it. CONTRIBUTING.md says how to add a row.
//
// This package parses and checks the values of settings, but reads no source of settings itself.
// cmd/internal/config reads the flags, variables and files of a host, and package stored reads the
// settings in the store.
//
// The table never changes, so any goroutine may use it.
package settings
