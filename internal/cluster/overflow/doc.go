// Package overflow describes the attributes of a bucket that do not fit into its record.
//
// A record has at most [RecordBytes], and a bucket that fits is stored in it as a whole. Otherwise
// the name server moves the largest attributes into pieces, and leaves a [Ref] in their place. The
// pieces are service records on the same name server, so they are copied and backed up like all
// other records. nameserver/FORMAT.md describes the bytes.
//
// Name servers hide most of this: they accept whole values, and reassemble them before they return
// a bucket. The exception is a deferred value, which is a list of rules or configurations with more
// than RecordBytes. It can have megabytes, and most requests do not need it. So a name server
// returns its Ref, and whoever needs the value calls [Read]. An update that leaves the Ref in the
// bucket keeps the value.
//
// The package has no state, goroutines or locks.
package overflow
