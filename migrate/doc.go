// Package migrate copies buckets from another S3 store, such as MinIO, into ostor.
//
// The copy has all versions and delete markers in their order, with the same version ids, times and
// ETags (docs/design/replication.md). [Migration.Run] compares the listings of both stores key by
// key, and copies what the target lacks. So it can be stopped and started again at any time: the
// target itself says what is done. A small file says only where to continue, so that a large bucket
// is not compared from its beginning.
//
// A listing is complete only when a page says so. A page whose marker does not advance is an error.
// The source is listed twice, by versions and by objects, so that each listing shows what the other
// skips. The last comparison uses other page boundaries than the copy. A source that cannot list
// versions is listed by objects alone, in its own order. If such a bucket has versioning, it is
// reported as different.
//
// An object keeps its parts if the source shows them and ostor allows them. Otherwise it is cut
// into other ranges, and the import keeps its ETag. Each reply of the source is compared with the
// first one, so all bytes are of one version. An upload is completed only after its bytes are
// checked.
//
// [Migration.Follow] also copies what changes later. MinIO reports its changes as events, which
// wait in a bounded queue. Events can be lost, so Follow also compares the listings from time to
// time, and once more before it returns. Two goroutines never copy the same key at once.
//
// A source can also be a drive ([DriveStore]). A drive says exactly what it has and verifies its
// bytes, so it needs no second listing, and its ETags need no confirmation.
//
// The package knows servers only by S3 requests. Its memory does not depend on the number of
// objects: it holds some pages of the listings, queues of keys, and at most 1 MiB of an object for
// each worker. One goroutine reads each listing, one reads the events, and a fixed number of
// workers copies keys and parts. All of them end before Run or Follow returns. The versions of a
// key are copied by one worker, from old to new.
package migrate
