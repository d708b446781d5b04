package discovery

import (
	"errors"

	"ostor/discovery/configuration"
	"ostor/fsbackend"
)

// proofPrefix begins the names of the empty files by which a host shows the configuration service
// that it may write to the store. A file that a killed command has left behind admits nobody.
const proofPrefix = "control/proof."

// CreateProof creates the file by which a joining host proves that it can write to the store, and
// returns a function that removes the file. The file need not be durable.
func CreateProof(fsys fsbackend.FS, name string) (remove func(), err error) {
	f, err := fsys.Create(proofPrefix + name)
	if err != nil {
		return nil, err
	}
	if err := f.Close(); err != nil {
		return nil, errors.Join(err, fsys.Remove(proofPrefix+name))
	}
	return func() { _ = fsys.Remove(proofPrefix + name) }, nil
}

// HasProof reports whether a store has the file of [CreateProof], and belongs to the cluster of s.
func HasProof(fsys fsbackend.FS, s *configuration.State, name string) bool {
	if found, err := fsbackend.Exists(fsys, proofPrefix+name); err != nil || !found {
		return false
	}
	stored, err := LoadConfiguration(fsys)
	return err == nil && stored.Authority.Certificate == s.Authority.Certificate
}
