//go:build !amd64

package md5lanes

// lanes returns how many streams hashTogether can hash at once.
func lanes() int { return 1 }

// hashTogether hashes the buffer of the only stream in batch.
func hashTogether(batch []lane) { batch[0].stream.digest.Write(batch[0].data[:]) }
