package nameserver

import (
	"fmt"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/testkit/goldentest"
	"ostor/nameserver/internal/table"
)

// TestGoldenVariants compares further encoded values with their golden files: those that have no
// example in formats.
func TestGoldenVariants(t *testing.T) {
	t.Parallel()
	goldentest.Check(t, "owned", table.EncodeOwned(&cluster.Bucket{ID: 1, Created: when, Location: "eu-1"}))
	chunk := table.EncodeChunk(testParts())
	table.SetEncrypted(chunk)
	goldentest.Check(t, "chunk-2", chunk)
	e := fullEntry()
	e.Encrypted = true
	goldentest.Check(t, "entry-encrypted", table.AppendEntry(nil, &e))
	goldentest.Check(t, "receipt", table.EncodeReceipt(3, &cluster.Receipt{Executed: true, Entry: new(fullEntry()),
		Deleted: cluster.Deleted{Found: true, Version: cluster.VersionID{Generation: 1, Sequence: 2}}}))
}

// TestGoldenKeys compares one key of each table with a golden file. The numbers in the keys are
// arbitrary.
func TestGoldenKeys(t *testing.T) {
	t.Parallel()
	const name = "a\x00b"
	v := cluster.VersionID{Generation: 2, Sequence: 3}
	l := cluster.Link{Server: 4, Object: cluster.ObjectID{5}}
	var lines []byte
	for _, key := range [][]byte{
		table.UsageKey(1, 6), table.UsageStateKey, table.StringKey(table.TagBucket, "photos"),
		table.OwnerKey(7, "photos"), {table.TagCopy}, {table.TagReplica},
		table.DataKey(l.Object), table.LifecycleKey, table.GuardKey(l),
		table.ChangeKey(1, name, cluster.QueueEvents, v),
		table.WaitingKey(cluster.QueueEvents), table.CompletenessKey, table.BackupsKey, table.LinkKey(l),
		table.IndexStateKey, table.SlotsKey,
		table.NameKey(table.TagHead, 1, name, 0), table.PartKey(1, name, cluster.UploadID{8}, 9),
		table.GarbageKey(4, v),
		table.StringKey(table.TagRecord, "/u/1"), {table.TagRestore}, table.SealKey(1),
		table.ChunkKey(1, name, l.Object, 10, 11),
		table.UploadKey(1, name, cluster.UploadID{8}), table.VersionKey(1, name, v), table.RefusedKey(4),
	} {
		lines = fmt.Appendf(lines, "%c %x\n", key[0], key[1:])
	}
	goldentest.Check(t, "keys", lines)
	goldentest.Check(t, "keys-receipt", fmt.Appendf(nil, "%x\n%s\n", table.ReceiptKey(12), table.ReceiptRecordKey(12)))
}
