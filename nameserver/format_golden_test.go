package nameserver

import (
	"fmt"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/goldentest"
)

func TestGoldenVariants(t *testing.T) {
	t.Parallel()
	goldentest.Check(t, "owned", ownedValue(&cluster.Bucket{ID: 1, Created: when, Location: "eu-1"}))
	chunk := newChunk(testParts())
	setEncrypted(chunk)
	goldentest.Check(t, "chunk-2", chunk)
	e := fullEntry()
	e.Encrypted = true
	goldentest.Check(t, "entry-encrypted", appendEntry(nil, &e))
}

func TestGoldenKeys(t *testing.T) {
	t.Parallel()
	const name = "a\x00b"
	v, l := cluster.VersionID{Generation: 2, Sequence: 3}, cluster.Link{Server: 4, Object: cluster.ObjectID{5}}
	var lines []byte
	for _, key := range [][]byte{
		usageKey(1, 6), usageStateKey, stringKey(tagBucket, "photos"), ownerKey(7, "photos"), {tagCopy}, {tagReplica},
		dataKey(l.Object), lifecycleKey, guardKey(l), changeKey(1, name, cluster.QueueEvents, v),
		waitingKey(cluster.QueueEvents), completenessKey, backupsKey, linkKey(l), indexStateKey, slotsKey,
		nameKey(tagHead, 1, name, 0), partKey(1, name, cluster.UploadID{8}, 9), garbageKey(4, v),
		stringKey(tagRecord, "/u/1"), {tagRestore}, sealKey(1), chunkKey(1, name, l.Object, 10, 11),
		uploadKey(1, name, cluster.UploadID{8}), versionKey(1, name, v), refusedKey(4),
	} {
		lines = fmt.Appendf(lines, "%c %x\n", key[0], key[1:])
	}
	goldentest.Check(t, "keys", lines)
}
