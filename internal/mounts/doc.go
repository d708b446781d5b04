// Package mounts knows on which file systems, and with which options, ostor can keep its promises.
// [FileSystems] is the single table of that knowledge. ostor serve, the agents, ostor cluster and
// the reference manual all use it.
//
// The package judges a mount only by its type and options, as this host shows them. It runs no
// tests on the mount. It has no goroutines and no locks.
package mounts
