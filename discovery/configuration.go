package discovery

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// configurationDir has the newest epochs of the cluster's configuration, as the configuration
// service has published them. Hosts read these files, and need not reach that service.
const configurationDir = "control/configuration"

const keptConfigurations = 3 // how many epochs of the configuration are kept

// PublishConfiguration writes the configuration s, without its secrets, to the mount fsys. It
// returns the newest configuration on the mount, which is later than s if the caller is behind. It
// returns fault.Exists when the mount belongs to another cluster.
func PublishConfiguration(fsys fsbackend.FS, s *configuration.State) (newest *configuration.State, err error) {
	stored, err := LoadConfiguration(fsys)
	switch {
	case errors.Is(err, fault.NotFound), errors.Is(err, fault.Corrupt):
		// There is no configuration yet, or its writer was interrupted.
	case err != nil:
		return nil, err
	case stored.Authority.Certificate != s.Authority.Certificate:
		return nil, fault.New(fault.Exists, "the storage belongs to another cluster, with the replicas %v: "+
			"remove %s to take it away from that cluster", stored.Replicas, configurationDir)
	case stored.Epoch >= s.Epoch:
		return stored, nil
	}
	if err := makeDir(fsys, configurationDir); err != nil {
		return nil, fmt.Errorf("discovery: configuration: %w", err)
	}
	name := configurationDir + "/" + epochName(s.Epoch)
	// If this epoch has a file already, that file is damaged, or LoadConfiguration would have
	// returned it.
	if err := fsbackend.RemoveIfExists(fsys, name); err != nil {
		return nil, fmt.Errorf("discovery: configuration: %w", err)
	}
	err = createFile(fsys, name, s.Public().Append(nil))
	if errors.Is(err, fs.ErrExist) {
		return nil, fault.New(fault.Busy, "discovery: another host publishes configuration %d", s.Epoch)
	}
	if err != nil {
		return nil, fmt.Errorf("discovery: configuration: %w", err)
	}
	announce(fsys, change{configurationID, uint64(s.Epoch)})
	return s, removeOldConfigurations(fsys, s.Epoch)
}

// RemoveConfiguration removes all epochs of the configuration from a storage whose cluster is lost,
// so that another cluster can use the storage.
func RemoveConfiguration(fsys fsbackend.FS) error {
	epochs, err := configurationEpochs(fsys)
	if err != nil {
		return err
	}
	for _, e := range epochs {
		if err := fsbackend.RemoveIfExists(fsys, configurationDir+"/"+epochName(cluster.Epoch(e))); err != nil {
			return err
		}
	}
	return fsys.SyncDir(configurationDir)
}

// removeOldConfigurations removes the files of old epochs. It keeps the last keptConfigurations
// epochs up to and including the given one, and all later epochs.
func removeOldConfigurations(fsys fsbackend.FS, newest cluster.Epoch) error {
	epochs, err := configurationEpochs(fsys)
	if err != nil {
		return err
	}
	// The given epoch is at index at, and counts as one of the epochs that stay.
	at, _ := slices.BinarySearch(epochs, uint64(newest))
	for _, e := range epochs[:max(0, at-keptConfigurations+1)] {
		if err := fsbackend.RemoveIfExists(fsys, configurationDir+"/"+epochName(cluster.Epoch(e))); err != nil {
			return err
		}
	}
	return nil
}

// LoadConfiguration returns the newest configuration on a storage. It skips damaged epochs, because
// their writer may have been interrupted. An epoch that a newer ostor wrote is an error. If the
// cluster has no configuration service, there is no configuration, and the error is fault.NotFound.
func LoadConfiguration(fsys fsbackend.FS) (*configuration.State, error) {
	epochs, err := configurationEpochs(fsys)
	if err != nil {
		return nil, err
	}
	var firstErr error
	for _, e := range slices.Backward(epochs) {
		s, err := readConfiguration(fsys, e)
		if err == nil {
			return s, nil
		}
		err = fmt.Errorf("discovery: configuration %d: %w", e, err)
		if fault.IsNewer(err) {
			return nil, err
		}
		if firstErr == nil {
			firstErr = err
		}
	}
	if firstErr == nil {
		firstErr = fault.New(fault.NotFound, "discovery: there is no configuration")
	}
	return nil, firstErr
}

func readConfiguration(fsys fsbackend.FS, epoch uint64) (*configuration.State, error) {
	b, err := readFile(fsys, configurationDir+"/"+epochName(cluster.Epoch(epoch)))
	if err != nil {
		return nil, err
	}
	s, err := configuration.Decode(b)
	if err != nil {
		return nil, err
	}
	if uint64(s.Epoch) != epoch {
		return nil, fault.New(fault.Corrupt, "it has epoch %d: was it copied?", s.Epoch)
	}
	return s, nil
}

// configurationEpochs returns the epochs that have a file in configurationDir, in ascending order.
func configurationEpochs(fsys fsbackend.FS) ([]uint64, error) {
	names, err := fsbackend.ListIfExists(fsys, configurationDir)
	if err != nil {
		return nil, fmt.Errorf("discovery: configuration: %w", err)
	}
	const noSuffix = ""
	all, _ := numbers(names, noSuffix)
	slices.Sort(all)
	return all, nil
}
