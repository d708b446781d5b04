// Package fake has a lease and a clock that a test controls. Both are safe for concurrent use.
//
// The package imports no part of the engine, so that the engine's own tests can import it.
package fake
