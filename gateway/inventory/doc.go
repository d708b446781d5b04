// Package inventory writes the inventories of buckets: lists of their objects as CSV files, every
// day or every week (S3 User Guide, "Cataloging and analyzing your data with S3 Inventory").
//
// Every gateway has a [Runner], but only one works at a time. That gateway writes its name into a
// record of the service bucket (FORMAT.md), and rewrites the record from time to time. When the
// record has not changed for a while, the gateway has died, and another one continues with the next
// bucket.
//
// A day begins at midnight UTC. Then all buckets are read once, and the buckets with a
// configuration get their inventories. So a new configuration takes effect on the next day, and a
// gateway that is idle reads one record every few minutes.
package inventory
