// Package notify sends events of buckets to the targets that the administrator has defined.
//
// A [Configuration] has the rules of a bucket: which events of which keys go to which target. A
// [Sender] finds the rules that match a [Change], makes the messages of Amazon S3 from it, and
// sends them to webhooks, Kafka, NATS, AMQP, MQTT and Redis.
//
// # Guarantees
//
//   - An event counts as delivered when its target has acknowledged it. Until then the caller keeps
//     it and tries again. So a target gets each event at least once. A message has
//     the same id each time.
//   - A target gets the events of a key in their order. An event that must wait for a target holds
//     back later events of its key for this target, and nothing else.
//   - A target that hangs costs others nothing. After its first failure, only one message at a time
//     tries it, after pauses of a second to a minute. During a pause, its messages fail at once.
//
// # State, goroutines and locks
//
// A Sender has no queue: the change log of the name servers is the queue. It keeps one connection
// for each target, opened by the first message and closed after a minute without any. The
// goroutines of [Sender.Deliver] end before it returns. Libraries run goroutines for open
// connections. No lock is held while a target is asked.
package notify
