// Package serve tests whole features of a store on one host.
//
// The quick tests run the store in their own process, with [ostor.Start]: keys, lifecycle rules,
// the removal of servers, settings, traces, and starts after accidents. The long tests run the real
// program: configuration files, SIGHUP, full disks, unsafe mounts, and deleted files that reappear.
package serve
