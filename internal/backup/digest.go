package backup

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"hash"

	"ostor/gateway/s3"
	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/nameserver"
)

// The repository's own check of a blob shows that it is as the backup wrote it. It does not show
// that the backup had the right bytes. So each copy is compared with a digest that is older than
// the copy:
//
//   - A backup compares an object with the CRC32C that its server has kept since the upload. A
//     small object is compared with the checksum in its name instead, which saves a call. The entry
//     then gets the CRC32C of each blob.
//   - Healing compares the bytes from the store with the sum in the entry.
//   - A restore compares each blob with that sum, and the whole object with the sum that the object
//     server has computed from what it got.
//
// Entries of format version 1 have no sums, and the healing of release 0.3.0 could store a buffer
// that it had not filled. Such a blob ends in zeros, but so do many good blobs. judge tells them
// apart by the checksum or the ETag that the client's upload has left in the name.

// sum returns the CRC32C of the whole object, which it combines from the sums of the blobs.
func (o *object) sum() uint32 {
	if len(o.blobs) == 1 {
		return o.blobs[0].Sum
	}
	parts := make([]s3.PartChecksum, len(o.blobs))
	for i, b := range o.blobs {
		parts[i] = s3.PartChecksum{Value: binary.BigEndian.AppendUint32(nil, b.Sum), Size: int64(o.bytesOf(i, i+1))}
	}
	// CombineChecksums cannot fail here, because all values have the right length.
	const composite = false
	whole, _ := s3.CombineChecksums(s3.ChecksumCRC32C, composite, parts)
	return binary.BigEndian.Uint32(whole.Value)
}

// digest is a checksum or an MD5 of an object's stored bytes, as the name server has kept it since
// the upload. The zero value means that there is none.
type digest struct {
	algorithm s3.ChecksumAlgorithm
	value     []byte
}

// checksumOf returns the checksum of a version that has no parts. It returns a zero digest for an
// encrypted version, because the checksum of such a version does not cover the stored bytes.
func checksumOf(it *nameserver.Item) digest {
	if it.Entry.Encrypted || len(it.Parts) > 0 {
		return digest{}
	}
	const noETag = ""
	return digestOf(it.Entry.Checksum, noETag)
}

// digestOf returns the checksum c as a digest if it is usable, and otherwise the ETag if that looks
// like an MD5. The checksum is preferred, because an imported ETag may only look like an MD5.
func digestOf(c cluster.Checksum, etag string) digest {
	// A checksum is usable if it covers the bytes themselves, and this release knows its algorithm.
	if len(c.Value) > 0 && !c.Composite && c.Algorithm <= cluster.ChecksumXXHASH128 {
		return digest{s3.ChecksumAlgorithm(c.Algorithm), c.Value}
	}
	if sum, err := hex.DecodeString(etag); err == nil && len(sum) == md5.Size {
		return digest{s3.ChecksumMD5, sum}
	}
	return digest{}
}

// confirms reports whether the digest proves that the bytes are right.
func (d digest) confirms(data []byte) bool {
	return d.value != nil && bytes.Equal(s3.SumChecksum(d.algorithm, data).Value, d.value)
}

// allows reports whether data matches the digest. A zero digest allows any data.
func (d digest) allows(data []byte) bool { return d.value == nil || d.confirms(data) }

// setJudge makes the repository call judge when it needs to know whether a doubtful blob is wrong.
func setJudge(repo *repository.Repository) {
	repo.CheckDoubtful = func(ctx context.Context, e *repository.Entry) ([]repository.Ref, error) {
		return judge(ctx, repo, e)
	}
}

// judge returns those doubtful blobs of an entry whose bytes are wrong. It finds them by comparing
// each part of the object with the part's checksum or ETag. It implements
// repository.Repository.CheckDoubtful.
func judge(ctx context.Context, repo *repository.Repository, e *repository.Entry) (wrong []repository.Ref, err error) {
	it, objects, err := decode(e)
	if err != nil {
		return nil, err
	}
	parts := it.Parts
	// An object without parts is treated as one part.
	if len(parts) == 0 {
		parts = []cluster.Part{{Content: it.Entry.Content, ETag: it.Entry.ETag, Checksum: it.Entry.Checksum}}
	}
	for i := range parts {
		// Collect the blobs of this part, which may consist of several objects.
		var blobs []repository.Blob
		for range parts[i].Objects {
			blobs = append(blobs, objects[0].blobs...)
			objects = objects[1:]
		}
		d := digestOf(parts[i].Checksum, parts[i].ETag)
		// The digest of an encrypted part does not cover the stored bytes, and refute takes a zero
		// digest to mean such a part. A plain part without a digest cannot be judged.
		if it.Entry.Encrypted {
			d = digest{}
		} else if d.value == nil {
			continue
		}
		doubtful, err := d.refute(ctx, repo, blobs)
		if err != nil {
			return nil, err
		}
		wrong = append(wrong, doubtful...)
	}
	return wrong, nil
}

// refute returns the doubtful blobs among blobs, unless the bytes of all blobs together match the
// digest. A zero digest stands for encrypted bytes. An encrypted blob ends with a random tag, or
// with a part of one, so zeros at its end show that it is wrong.
func (d digest) refute(ctx context.Context, repo *repository.Repository,
	blobs []repository.Blob) ([]repository.Ref, error) {
	// enoughOfATag is the number of bytes of an encryption tag that are practically never all zero,
	// because they are random.
	const enoughOfATag = 8
	var doubtful []repository.Ref
	// h stays nil if there is no digest to compare with.
	var h hash.Hash
	if d.value != nil {
		h = d.algorithm.NewHash()
	}
	for _, b := range blobs {
		data, err := repo.Read(ctx, []repository.Blob{b}, nil)
		if err != nil {
			return nil, err
		}
		// If a blob is lost, the digest of all blobs cannot tell whether the others are right.
		if data[0] == nil && h != nil {
			return nil, nil
		}
		// Without a digest, a very short blob proves nothing: a few random bytes can all be zero.
		canJudge := h != nil || len(data[0]) >= enoughOfATag
		// A blob is doubtful if it has no checksum and ends in zeros.
		if canJudge && b.Doubtful(data[0]) {
			doubtful = append(doubtful, b.Ref)
		}
		if h != nil {
			h.Write(data[0])
		}
	}
	if h != nil && bytes.Equal(h.Sum(nil), d.value) {
		return nil, nil
	}
	return doubtful, nil
}
