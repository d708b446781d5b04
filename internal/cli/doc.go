// Package cli has the common parts of all programs of ostor: exit codes, signals, error
// messages, --version.
//
// Code belongs here if several commands share it, or several of the packages that do their long
// work. For example, package progress draws the progress line. The commands themselves are in
// cmd/internal.
package cli
