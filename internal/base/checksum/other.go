//go:build !amd64

package checksum

func updateWide(crc uint32, b []byte) (_ uint32, rest []byte) { return crc, b }

func appendChunksAtOnce(dst, b []byte) (_, rest []byte) { return dst, b }
