// Package mounts knows on which file systems, and with which options, ostor can keep its promises.
// [FileSystems] is the one table of that knowledge. ostor serve, the agents, ostor cluster and the
// reference all follow it.
//
// The package judges a mount by what this host shows about it, and tries nothing on it. It has no
// goroutines and no locks.
package mounts
