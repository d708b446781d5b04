package discovery

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// StartFile is the name and the right content of a small file that a process must read when it
// starts. Such a file is written once, and a running process does not read it again. So if the file
// is damaged, the running process has the last good copy: see [StartFile.Rescue].
type StartFile struct {
	Name    string
	Content []byte
}

// VolumeStartFile returns the file of a descriptor.
func VolumeStartFile(v Volume) StartFile {
	return StartFile{descriptorName(v.ID, uint64(v.Epoch)), v.Append(nil)}
}

// SettingsStartFile returns the file that holds s. The epoch of s must not be 0.
func SettingsStartFile(s Settings) StartFile { return StartFile{s.File(), s.Append(nil)} }

// ServiceStartFiles reads the start files ([StartFile]) of a service that has just begun to serve
// in generation g. past is its history from before this start. If the process has resumed g on a
// full disk instead of claiming a new generation, some of the files belong to the generation that
// has served before.
func ServiceStartFiles(fsys fsbackend.FS, id cluster.ServiceID, past ServiceHistory, g cluster.Generation) (
	files []StartFile, _ error) {
	genDir := func(g cluster.Generation) string { return fsbackend.GenerationDir(ServiceDir(id), uint64(g)) }
	served := func(g cluster.Generation) string {
		return VolumeDir(past.Volume) + "/" + servedDir + "/" + numberedName(id, uint64(g))
	}
	manifest := "/" + fsbackend.ManifestName
	// Each row lists the possible names of one file. The first name that exists counts.
	for _, choices := range [][]string{
		{VolumeFile(id)},
		{genDir(g) + claimSuffix},
		{genDir(g) + "/" + fsbackend.OwnerName},
		{genDir(g) + manifest, genDir(past.Generation) + manifest},
		{served(g), served(past.Generation)},
	} {
		for _, name := range choices {
			content, err := readFile(fsys, name)
			if errors.Is(err, fault.NotFound) {
				continue
			}
			if err != nil {
				return files, fmt.Errorf("discovery: %s: %w", name, err)
			}
			files = append(files, StartFile{name, content})
			break
		}
	}
	return files, nil
}

// Damage returns "missing" or "damaged" if the next start needs the file, and would not find its
// content. Otherwise it returns "".
func (f StartFile) Damage(fsys fsbackend.FS) (string, error) {
	// The function isReplaced reports whether the file has become obsolete.
	isReplaced, known := replacementRule(f.Name)
	if !known {
		return "", fault.New(fault.Invalid, "discovery: %s is no start file", f.Name)
	}
	found, err := readFile(fsys, f.Name)
	damage := "damaged"
	switch {
	case err == nil && bytes.Equal(found, f.Content):
		return "", nil
	case errors.Is(err, fault.NotFound):
		damage = "missing"
	case err != nil && !errors.Is(err, fault.Corrupt):
		return "", fmt.Errorf("discovery: %s: %w", f.Name, err)
	}
	// Ask whether the file has become obsolete only after trying to read it. ostor writes the
	// successor of a file before it removes the file, so in this order a regular removal never
	// looks like damage.
	replaced, err := isReplaced(fsys)
	if err != nil || replaced {
		return "", err
	}
	return damage, nil
}

const idPattern = "([0-9a-f]{16})"

// startFileKinds has a pattern for the name of each kind of start file. isReplaced gets the
// pattern's submatches. It reports whether the file has become obsolete, so that a start does not
// need its content.
var startFileKinds = []struct {
	name       *regexp.Regexp
	isReplaced func(fsys fsbackend.FS, groups []string) (bool, error)
}{
	// A cluster key never becomes obsolete, because old objects need old keys.
	{regexp.MustCompile(`^control/cluster\.key(-\d+(\.ready)?)?$`),
		func(fsbackend.FS, []string) (bool, error) { return false, nil }},
	{regexp.MustCompile(`^` + settingsDir + `/(\d+)$`), hasSettings},
	{regexp.MustCompile(`^` + volumesDir + `/` + idPattern + `/(\d+)$`), hasDescriptor},
	{regexp.MustCompile(`^` + volumesDir + `/[0-9a-f]{16}/` + servedDir + `/` + idPattern + `\.(\d+)$`), hasSuccessor},
	{regexp.MustCompile(`^` + servicesDir + `/` + idPattern + `/` + volumeName + `$`), isServiceRemoved},
	{regexp.MustCompile(`^` + servicesDir + `/` + idPattern + `/gen/(\d+)(\.claim|/manifest)$`), hasSuccessor},
	{regexp.MustCompile(`^` + servicesDir + `/` + idPattern + `/gen/(\d+)/` + fsbackend.OwnerName + `$`), hasOwner},
}

// replacementRule returns the function that reports whether a start file has become obsolete. The
// result "known" is false if name is not a start file.
func replacementRule(name string) (isReplaced func(fsbackend.FS) (bool, error), known bool) {
	for _, kind := range startFileKinds {
		if match := kind.name.FindStringSubmatch(name); match != nil {
			return func(fsys fsbackend.FS) (bool, error) { return kind.isReplaced(fsys, match[1:]) }, true
		}
	}
	return nil, false
}

// idOf parses the id of a service or volume that a pattern of startFileKinds has matched.
func idOf(group string) cluster.ServiceID {
	id, _ := cluster.ParseID(group)
	return cluster.ServiceID(id)
}

// numberOf parses the epoch or generation that a pattern of startFileKinds has matched. A number
// that overflows becomes the largest uint64.
func numberOf(group string) uint64 {
	n, _ := strconv.ParseUint(group, 10, 64)
	return n
}

// unlessLost returns err unless it only says that a file is missing or cannot be decoded.
func unlessLost(err error) error {
	if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Corrupt) || isUnfinished(err) {
		return nil
	}
	return err
}

// hasSettings reports whether the settings of a certain epoch, or later ones, can be read. groups
// has the one submatch of the settings file's name: the epoch.
func hasSettings(fsys fsbackend.FS, groups []string) (bool, error) {
	s, err := LoadSettings(fsys)
	return err == nil && uint64(s.Epoch) >= numberOf(groups[0]), unlessLost(err)
}

// hasDescriptor reports whether a volume's descriptor of a certain epoch, or a later one, can be
// read, or whether the volume was removed. groups has the submatches of the descriptor's file name:
// the volume's id and the epoch.
func hasDescriptor(fsys fsbackend.FS, groups []string) (bool, error) {
	id := idOf(groups[0])
	if removed, err := IsRemoved(fsys, id); err != nil || removed {
		return removed, err
	}
	v, err := LastDescriptor(fsys, id)
	// A descriptor that is missing or damaged gives false without an error.
	return err == nil && uint64(v.Epoch) >= numberOf(groups[1]), unlessLost(err)
}

// isServiceRemoved reports whether a service was removed, alone or with its volume. groups has the
// submatches of the name of one of the service's files. The first one is the service's id.
func isServiceRemoved(fsys fsbackend.FS, groups []string) (bool, error) {
	volumes, err := listIDs(fsys, volumesDir)
	if err != nil {
		return false, err
	}
	id := idOf(groups[0])
	for _, volume := range volumes {
		if left, err := HasLeft(fsys, volume, id); err != nil || left {
			return left, err
		}
		removed, err := IsRemoved(fsys, volume)
		if err != nil {
			return false, err
		}
		if !removed {
			continue
		}
		// The volume was removed. Find out whether the service was one of its servers.
		v, err := LastDescriptor(fsys, volume)
		// Ignore a descriptor that is missing or cannot be decoded.
		if unlessLost(err) != nil {
			return false, err
		}
		if slices.Contains(v.Names, id) || slices.Contains(v.Objects(), id) {
			return true, nil
		}
	}
	return false, nil
}

// hasSuccessor reports whether a service has served in a generation after a given one, or was
// removed. groups has the submatches of the name of one of the service's files: the service's id
// and the generation.
func hasSuccessor(fsys fsbackend.FS, groups []string) (bool, error) {
	volumes, err := listIDs(fsys, volumesDir)
	if err != nil {
		return false, err
	}
	for _, volume := range volumes {
		past, err := readPast(fsys, volume, idOf(groups[0]))
		if err != nil {
			return false, err
		}
		if uint64(past.Generation) > numberOf(groups[1]) {
			return true, nil
		}
	}
	return isServiceRemoved(fsys, groups)
}

// hasOwner reports whether the owner file of a generation is valid, or is not needed any more (see
// hasSuccessor). groups has the submatches of the file's name: the service's id and the generation.
// Any valid content is good enough, because a process that resumes the generation overwrites that
// file.
func hasOwner(fsys fsbackend.FS, groups []string) (bool, error) {
	_, err := readOwnerOf(fsys, ServiceDir(idOf(groups[0])), cluster.Generation(numberOf(groups[1])))
	if err == nil {
		return true, nil
	}
	return hasSuccessor(fsys, groups)
}
