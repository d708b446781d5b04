// Package serve tests whole features of a store that [ostor.Start] runs in the process of the test:
// keys, lifecycle rules, the removal of servers, settings, traces, and starts after accidents. The
// tests of unsafe mounts and of files that come back run the real program.
package serve
