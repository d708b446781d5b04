// Package sim runs the real packages on a simulated mount, network and clock, and on simulated
// hosts. A seed decides which faults happen.
//
// Each run uses testing/synctest, so that hours of several hosts take a second. The hosts share one
// memfs, and each process has its own mount of it. These faults happen:
//
//   - I/O on a mount takes time, hangs or fails. A write can land after its process has died, and a
//     power cut loses it unless it was synced. The disk can be full.
//   - A host sees another host's overwrites late, but its new file names immediately.
//   - Hosts freeze, crash, and lose the mount or each other. Their clocks have different rates.
//   - Connections break before or after the last message has arrived.
//   - All hosts pause at once, for any length of time. Most leases then lapse, and some end for
//     good, as they do in release 0.3.0.
//   - In some runs most leases are short, and hosts are evicted or suspended.
//
// There are two kinds of runs:
//
//   - Ownership (ownership_test.go) runs lease, store, object server and pools of one or two
//     services. The history of every key must be linearizable. A service must never have two valid
//     owners, and no valid owner may find damage. After the last fault every service must have
//     exactly one owner that works.
//   - The cluster (cluster_test.go) has three hosts with two name servers, three object servers,
//     and a gateway on each host. They use discovery, leases and RPC. Clients send signed S3
//     requests: puts, conditional writes, deletes, copies, listings, versions, and uploads that are
//     completed and aborted at the same time. The history must fit the model of s3history_test.go,
//     where a page of a listing is a read of every key that it covers. So no write may be lost, no
//     deleted object may return, and listings must be correct. All bytes are verified. After the
//     last fault each service must have one owner, requests must get 2xx or 4xx, all garbage must
//     be deleted, and fsck must find nothing. In every second run the gateways hold requests. Then
//     no request may fail during the faults either, unless its gateway dies or the disk is full.
//
// A mutant (mutant_test.go, clustermutant_test.go) breaks one rule of the design on purpose, and
// the runs must notice it. Mutants change the clock, the mount, the Owner or the NameServer that
// the real code gets, so the production code knows nothing of them.
//
// A hint makes some faults or requests more frequent. Each mutant runs with the hint that helps to
// notice it. The unchanged code runs with every hint.
//
// The seed fixes the random numbers for faults and requests. But Go's scheduler orders the
// goroutines that run at the same simulated moment, and so decides which one gets which number. The
// same seed therefore gives a similar run, but not exactly the same one.
package sim
