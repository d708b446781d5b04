// Package intent finishes operations of several steps when the gateway that began them dies.
//
// Nearly every S3 operation is one atomic batch of one name server: it happens or it does not. Only
// the deletion of a bucket has several steps. It closes the bucket on every name server
// (HoldBucket), removes the bucket's record, and then seals the bucket everywhere. A closed bucket
// refuses requests, and a seal also aborts the uploads. The gateway first stores a record of its
// intent below /tmp/ of the service bucket (FORMAT.md), and removes it after the last step.
//
// Every gateway runs a [Finisher], which reads these records. When a record has not changed for
// [TakeoverDelay], its gateway has died or cannot continue. The Finisher then takes the record over
// (package claim), so that one gateway at a time works on it, for at most [AttemptTimeout]. If
// that gateway dies too, another one takes over later. Each gateway measures time with its own
// clock only.
//
// While the bucket's record exists, an unfinished deletion is undone, because no client was told
// that the bucket is deleted. A forced deletion begins with the seals and gives up objects at once,
// so it is finished.
//
// # Invariants
//
//  1. The record of the intent is durable before the bucket is closed anywhere. It is removed after
//     the bucket is open or sealed on every name server.
//  2. The bucket's record is removed only while it has the epoch for which every name server has
//     closed or sealed the bucket.
//  3. A bucket that was closed for an epoch is reopened only after its record had a later epoch.
//  4. Without force, nothing is destroyed before the bucket's record is removed.
//  5. A bucket gets no object lock once a forced deletion has begun, which may take long. It would
//     promise a protection that the deletion then breaks.
//
// By invariants 2 and 3, a slow gateway does no harm even if it does not know that another one took
// over: its next steps are refused with fault.Stale, or change nothing. Taking over only avoids
// double work.
package intent
