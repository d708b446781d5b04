// Package fence cuts a lost host off from the file system, so that the other hosts need not wait
// until the file system gives that host up. It only knows how to fence. Package discovery/agent
// decides when. No promise of ostor depends on a fence.
//
// The package runs other programs, and waits for each. It has no goroutines and no locks.
package fence
