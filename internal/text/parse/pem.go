package parse

import (
	"bytes"
	"crypto/tls"
)

// KeyPair is like tls.LoadX509KeyPair, but accepts PEM files in all encodings that [Text] reads.
// Package pem silently skips a block that follows a byte order mark, and that block would be the
// server's own certificate.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := PEMFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := PEMFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// PEMFile is TextFile for PEM. It also removes the byte order marks inside a chain that was joined
// from several files.
func PEMFile(name string) ([]byte, error) {
	b, err := TextFile(name, PEMLimit)
	return bytes.ReplaceAll(b, []byte(string(byteOrderMark)), nil), err
}
