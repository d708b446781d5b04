// Package rest has the settings of a connection to a cluster. There are none.
package rest

// Config has no settings, because nothing connects.
type Config struct{}
