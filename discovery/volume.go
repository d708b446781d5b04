package discovery

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/control/format1"
	"ostor/internal/fault"
)

// Limits of a volume.
const (
	Slots = cluster.Slots
	// MaxServers limits the number of name servers in a volume, and the number of object servers in
	// a storage class.
	MaxServers        = 1024
	MaxStorageClasses = 16
	StandardClass     = cluster.StandardClass
)

// volumeKinds has the versions of the descriptor's format. A descriptor is written in the lowest
// version that can express it: see Volume.version.
var volumeKinds = [...]control.Kind{
	{Name: "volume", Version: 1},
	{Name: "volume", Version: 2},
	{Name: "volume", Version: 3},
}

// Volume describes a set of name servers and object servers that share one namespace. A published
// descriptor never changes: a descriptor with a newer epoch replaces it.
type Volume struct {
	ID      cluster.ServiceID `json:"volume"`
	Epoch   cluster.Epoch     `json:"epoch"`   // counts from 1
	Created time.Time         `json:"created"` // when this epoch was written; UTC, in milliseconds
	// Names has the ids of the name servers, in ascending order and without duplicates. There are 1
	// to MaxServers of them.
	Names []cluster.ServiceID `json:"name_servers"`
	// Classes has the storage classes in ascending order, without duplicates. The first is
	// StandardClass.
	Classes []ObjectClass `json:"storage_classes"`
	// Slots maps each slot to the name server that has its records, as an index into Names.
	// KeySlots does the same for keys, which can move to other name servers. If KeySlots is nil,
	// Slots applies to keys too.
	Slots    []uint16 `json:"-"`
	KeySlots []uint16 `json:"-"`
	// BucketSlots is the number of slots over which the keys of one bucket are spread. 0 means all
	// slots.
	BucketSlots KeyPlacement `json:"bucket_slots,omitempty"`
	// Leaving has the servers that are being removed, ascending and unique. They get no new objects
	// and no new slots, and their data moves to other servers.
	Leaving []cluster.ServiceID `json:"leaving,omitempty"`
}

// IsLeaving reports whether a server is being removed.
func (v *Volume) IsLeaving(id cluster.ServiceID) bool {
	_, found := slices.BinarySearch(v.Leaving, id)
	return found
}

// HasAddedNames reports whether the volume got name servers after it was made.
func (v *Volume) HasAddedNames() bool { return len(v.recordServers()) < len(v.Names) }

// recordServers returns the name servers that have records of buckets and users, ascending. Name
// servers that were added after the volume's creation have no records.
func (v *Volume) recordServers() []cluster.ServiceID {
	has := make([]bool, len(v.Names))
	for _, s := range v.Slots {
		has[s] = true
	}
	all := make([]cluster.ServiceID, 0, len(v.Names))
	for i, id := range v.Names {
		if has[i] {
			all = append(all, id)
		}
	}
	return all
}

// keySlots returns the slot table for keys.
func (v *Volume) keySlots() []uint16 {
	if v.KeySlots != nil {
		return v.KeySlots
	}
	return v.Slots
}

// ObjectClass names the object servers of a storage class.
type ObjectClass struct {
	// Class is the number of the storage class, as in cluster.Entry.StorageClass.
	Class uint8 `json:"class"`
	// Servers has the ids of the class's object servers, in ascending order and without duplicates.
	// There are 1 to MaxServers of them.
	Servers []cluster.ServiceID `json:"object_servers"`
}

// Objects returns the ids of all object servers, ascending.
func (v Volume) Objects() []cluster.ServiceID {
	var all []cluster.ServiceID
	for _, c := range v.Classes {
		all = append(all, c.Servers...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// VolumeSpec describes the volume that CreateVolume makes.
type VolumeSpec struct {
	Names   int                 // name servers: 1 to MaxServers
	Objects int                 // object servers of class STANDARD: 1 to MaxServers
	Taken   []cluster.ServiceID // ids that must not be used, because other volumes of the cluster have them
	// With Once, CreateVolume makes no second volume. If a volume exists, or another host is
	// creating one, it returns that volume.
	Once bool
	// Attributes are for the directories of all servers.
	Attributes Attributes
	Now        func() time.Time
}

// bucketSlots is the Volume.BucketSlots of new volumes. Up to this many name servers can share the
// keys of one bucket.
const bucketSlots = 64

// CreateVolume makes a volume with new name servers and object servers. It assigns the slots of
// records to the name servers in turn. Each name server gets a range of the slots of keys, so that
// most buckets begin with one name server. The ids are the lowest free ones from 0100000000000001,
// 0800000000000000 and 1000000000000000. Each id is reserved exclusively, so that several hosts can
// create volumes at the same time. The volume exists when its first descriptor is durable. When a
// creation is interrupted before that, its reserved ids stay unused.
func CreateVolume(fsys fsbackend.FS, spec VolumeSpec) (Volume, error) {
	if spec.Names < 1 || spec.Names > MaxServers || spec.Objects < 1 || spec.Objects > MaxServers {
		return Volume{}, fault.New(fault.Invalid,
			"discovery: create volume: %d name and %d object servers, want 1 to %d of each",
			spec.Names, spec.Objects, MaxServers)
	}
	if spec.Now == nil {
		spec.Now = time.Now
	}
	// Try the volume numbers in ascending order, until one is free.
	for n := uint64(1); ; n++ {
		// If n > 1, volume number n-1 was in use. With Once, return that volume, unless it was
		// removed.
		if spec.Once && n > 1 {
			if v, err := volumeMade(fsys, n-1); !errors.Is(err, fault.NotFound) {
				return v, err
			}
		}
		v := Volume{ID: cluster.NewServiceID(cluster.TypeVolume, n), Epoch: 1,
			Created: spec.Now().UTC().Truncate(time.Millisecond)}
		files, err := fsbackend.ListIfExists(fsys, VolumeDir(v.ID))
		if err != nil {
			return Volume{}, fmt.Errorf("discovery: create volume: %w", err)
		}
		// Skip an id that has files on this mount, or that another volume of the cluster has.
		if len(files) > 0 || slices.Contains(spec.Taken, v.ID) {
			continue
		}

		// Create the directories of the servers.
		const firstNumber = 0
		v.Names, err = reserveServices(fsys, v.ID, cluster.TypeName, firstNumber, spec.Names, spec.Taken,
			spec.Attributes)
		if err != nil {
			return Volume{}, fmt.Errorf("discovery: create volume: %w", err)
		}
		objects, err := reserveServices(fsys, v.ID, cluster.TypeObject, firstNumber, spec.Objects, spec.Taken,
			spec.Attributes)
		if err != nil {
			dropServices(fsys, v.Names)
			return Volume{}, fmt.Errorf("discovery: create volume: %w", err)
		}

		// Divide the slots among the name servers, and publish the descriptor.
		v.Classes = []ObjectClass{{Class: StandardClass, Servers: objects}}
		v.Slots = make([]uint16, Slots)
		v.KeySlots = make([]uint16, Slots)
		v.BucketSlots = bucketSlots
		// The slots of records go to the servers in turn. The slots of keys are divided into one
		// range for each server.
		for i := range v.Slots {
			v.Slots[i] = uint16(i % spec.Names)
			v.KeySlots[i] = uint16(i * spec.Names / Slots)
		}
		err = PublishVolume(fsys, v)
		if errors.Is(err, fault.Exists) {
			// Another host has taken this volume id. Try the next id, with new services.
			dropServices(fsys, slices.Concat(v.Names, objects))
			continue
		}
		return v, err
	}
}

// volumeMade returns the volume with the number n. That volume must exist, or another host must be
// creating it. volumeMade returns fault.NotFound if the volume was removed.
func volumeMade(fsys fsbackend.FS, n uint64) (Volume, error) {
	id := cluster.NewServiceID(cluster.TypeVolume, n)
	removed, err := IsRemoved(fsys, id)
	if err != nil {
		return Volume{}, err
	}
	if removed {
		return Volume{}, fault.New(fault.NotFound, "volume %s was removed", id)
	}
	v, err := LoadVolume(fsys, id)
	if errors.Is(err, fault.NotFound) {
		return v, fault.New(fault.Unavailable, "another host is making the volume %s: try again. If no other host "+
			"is starting, one has crashed: remove the directory %s, which has no data yet", id, VolumeDir(id))
	}
	return v, err
}

// reserveServices creates the directories of n new services of type t, with the attributes a, and
// returns their ids. These are the lowest free ids whose number is at least first, and that are not
// in taken. An error leaves no services behind.
//
// Agents start a service as soon as its file "volume" exists. So all directories get their
// attributes before the first such file is created.
func reserveServices(fsys fsbackend.FS, volume cluster.ServiceID, t cluster.ServiceType, first uint64, n int,
	taken []cluster.ServiceID, a Attributes,
) (ids []cluster.ServiceID, err error) {
	used, err := Services(fsys)
	if err != nil {
		return nil, err
	}
	used = slices.Concat(used, taken)
	slices.Sort(used)
	if err := makeDir(fsys, reservedDir); err != nil {
		return nil, err
	}
	complete := 0 // the first so many services in ids already have their file "volume"
	defer func() {
		if err != nil {
			dropServices(fsys, ids[:complete])
			removeReserved(fsys, ids[complete:])
			ids = nil
		}
	}()

	// Reserve the ids, and create the directories with their attributes.
	for next := first; len(ids) < n; next++ {
		id := cluster.NewServiceID(t, next)
		if _, found := slices.BinarySearch(used, id); found {
			continue
		}
		err := reserveID(fsys, id)
		if errors.Is(err, fs.ErrExist) { // another host makes this service
			continue
		}
		if err != nil {
			return ids, err
		}
		ids = append(ids, id)
		if err := makeDir(fsys, ServiceDir(id)); err != nil {
			return ids, err
		}
		if err := a.apply(ServiceDir(id)); err != nil {
			return ids, err
		}
	}

	// Create the files "volume", which let the agents start the services.
	for _, id := range ids {
		dir := ServiceDir(id)
		if err := a.record(fsys, dir); err != nil {
			return ids, err
		}
		if err := createFile(fsys, dir+"/"+volumeName, []byte(volume.String()+"\n")); err != nil {
			return ids, err
		}
		complete++
	}
	return ids, nil
}

// reserveID creates the file that reserves the id of a service. It returns fs.ErrExist when another
// host has reserved the id. The file need not survive a crash, because by then the directory of the
// service shows that the id is in use.
func reserveID(fsys fsbackend.FS, id cluster.ServiceID) error {
	f, err := fsys.Create(reservedDir + "/" + id.String())
	if err != nil {
		return err
	}
	return f.Close()
}

// KeepReserved makes sure that the id of a removed service is never used again. That is needed
// because ostor 0.1.0 created services without reserving their ids.
func KeepReserved(fsys fsbackend.FS, id cluster.ServiceID) error {
	err := makeDir(fsys, reservedDir)
	if err == nil {
		err = reserveID(fsys, id)
		if errors.Is(err, fs.ErrExist) {
			err = nil
		}
	}
	if err == nil {
		err = fsys.SyncDir(reservedDir)
	}
	if err != nil {
		return fmt.Errorf("discovery: reserve the id of service %s: %w", id, err)
	}
	return nil
}

// dropServices removes services that reserveServices has made, and that no descriptor names. It
// keeps a service whose directory has further files, because an agent has started that service.
func dropServices(fsys fsbackend.FS, ids []cluster.ServiceID) {
	for _, id := range ids {
		dir := ServiceDir(id)
		files, err := fsys.List(dir)
		if err != nil ||
			slices.ContainsFunc(files, func(f string) bool { return f != volumeName && f != attributesName }) {
			continue
		}
		for _, f := range files {
			_ = fsys.Remove(dir + "/" + f)
		}
		removeReserved(fsys, []cluster.ServiceID{id})
	}
}

// removeReserved removes the empty directories of services, and their reservations. If a directory
// has files, or after an error, the id stays in use. That does no harm.
func removeReserved(fsys fsbackend.FS, ids []cluster.ServiceID) {
	for _, id := range ids {
		if err := fsbackend.RemoveIfExists(fsys, ServiceDir(id)); err == nil {
			_ = fsys.Remove(reservedDir + "/" + id.String())
		}
	}
}

// PublishVolume writes a descriptor durably. Every [Topology] adopts it at its next poll. It
// returns fault.Exists when the epoch is taken.
func PublishVolume(fsys fsbackend.FS, v Volume) error {
	if err := v.validate(); err != nil {
		return err
	}
	dir := VolumeDir(v.ID)
	if err := makeDir(fsys, dir); err != nil {
		return fmt.Errorf("discovery: publish volume %s: %w", v.ID, err)
	}
	if err := createFile(fsys, dir+"/"+epochName(v.Epoch), v.Append(nil)); err != nil {
		return fmt.Errorf("discovery: publish volume %s: %w", v.ID, withKind(err))
	}
	announce(fsys, change{v.ID, uint64(v.Epoch)})
	return nil
}

// keptDescriptors is how many epochs of a volume are kept.
const keptDescriptors = 16

// volumeRecord returns the directory of a volume, in which each epoch has a descriptor.
func volumeRecord(fsys fsbackend.FS, id cluster.ServiceID) epochs {
	return epochs{fs: fsys, id: id, dir: VolumeDir(id), what: "volume " + id.String(), kept: keptDescriptors}
}

// ChangeVolume publishes a changed descriptor as the next epoch, and returns it. edit gets a
// shallow copy of the newest descriptor, so it must not modify the slices in place. If other hosts
// change the volume at the same time, edit is called again, so that no change is lost.
func ChangeVolume(fsys fsbackend.FS, id cluster.ServiceID, edit func(*Volume) error) (Volume, error) {
	// Load the volume first, so that no epoch is reserved in a volume that does not exist.
	v, err := LoadVolume(fsys, id)
	if err != nil {
		return v, err
	}
	// Make ostor 0.1.0 refuse the volume first. Otherwise it would skip the new epoch, and use the
	// previous one.
	if err := fence(fsys, id); err != nil {
		return v, err
	}
	r := volumeRecord(fsys, id)
	err = r.change(func(next cluster.Epoch) ([]byte, error) {
		v, err = LoadVolume(fsys, id)
		if err != nil {
			return nil, err
		}
		if err := edit(&v); err != nil {
			return nil, fmt.Errorf("discovery: change volume %s: %w", id, err)
		}
		v.Epoch = next
		v.Created = time.Now().UTC().Truncate(time.Millisecond)
		if err := v.validate(); err != nil {
			return nil, err
		}
		return v.Append(nil), nil
	})
	return v, err
}

// Volumes returns the ids of all volumes, ascending; nil when there are none. It leaves out volumes
// whose creation was interrupted.
func Volumes(fsys fsbackend.FS) ([]cluster.ServiceID, error) {
	ids, err := listIDs(fsys, volumesDir)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(ids, func(id cluster.ServiceID) bool {
		_, err := LoadVolume(fsys, id)
		return errors.Is(err, fault.NotFound)
	}), nil
}

// Servers returns the name servers and the object servers of all volumes.
func Servers(fsys fsbackend.FS) (names, objects []cluster.ServiceID, err error) {
	ids, err := Volumes(fsys)
	if err != nil {
		return nil, nil, err
	}
	for _, id := range ids {
		v, err := LoadVolume(fsys, id)
		if err != nil {
			return nil, nil, err
		}
		names = append(names, v.Names...)
		objects = append(objects, v.Objects()...)
	}
	return names, objects, nil
}

// LoadVolume returns the newest valid descriptor. It skips damaged ones, because their writer may
// have been interrupted. It returns
//   - fault.NotFound when there is no volume of this id, when it was removed, or its first
//     descriptor is not complete,
//   - fault.Corrupt when every complete descriptor is damaged, or none is complete although a
//     service of the volume has served,
//   - fault.NotSupported when the newest one has a version that this program does not know.
func LoadVolume(fsys fsbackend.FS, id cluster.ServiceID) (Volume, error) {
	removed, err := IsRemoved(fsys, id)
	if err != nil {
		return Volume{}, err
	}
	if removed {
		return Volume{}, fault.New(fault.NotFound, "discovery: volume %s was removed", id)
	}
	return LastDescriptor(fsys, id)
}

// LastDescriptor returns the newest valid descriptor of a volume, as LoadVolume does, but even if
// the volume was removed.
func LastDescriptor(fsys fsbackend.FS, id cluster.ServiceID) (Volume, error) {
	v, _, err := newestDescriptor(fsys, id)
	return v, err
}

// newestDescriptor returns the newest valid descriptor of a volume, and the bytes of its file. It
// also does so for a removed volume. Its errors are those of LoadVolume.
func newestDescriptor(fsys fsbackend.FS, id cluster.ServiceID) (Volume, []byte, error) {
	epochs, err := volumeEpochs(fsys, id)
	if err != nil {
		return Volume{}, nil, err
	}
	// Go back from the newest epoch until one is valid, and remember why the others were not.
	var damaged, unfinished error
	for _, e := range slices.Backward(epochs) {
		v, file, err := readDescriptor(fsys, id, e)
		switch {
		case err == nil:
			return v, file, nil
		case errors.Is(err, fault.NotFound):
			// The file was removed after the listing.
		case isUnfinished(err):
			unfinished = err
		case errors.Is(err, fault.Corrupt):
			damaged = err
		default:
			return Volume{}, nil, err
		}
	}
	if damaged == nil && unfinished != nil {
		// No service serves before the descriptor is complete. So if one has served, the descriptor
		// was truncated later. That is damage, and callers must not create another volume in its
		// place.
		served, err := fsbackend.ListIfExists(fsys, VolumeDir(id)+"/"+servedDir)
		if err != nil {
			return Volume{}, nil, fmt.Errorf("discovery: volume %s: %w", id, err)
		}
		if len(served) > 0 {
			damaged = unfinished
		}
	}
	if damaged != nil {
		return Volume{}, nil, damaged
	}
	return Volume{}, nil, fault.New(fault.NotFound, "discovery: there is no volume %s", id)
}

// volumeEpochs returns the epochs of a volume that have a file, in ascending order.
func volumeEpochs(fsys fsbackend.FS, id cluster.ServiceID) ([]uint64, error) {
	r := volumeRecord(fsys, id)
	return r.list()
}

// readDescriptor returns the descriptor of one epoch of a volume, and the bytes of its file.
func readDescriptor(fsys fsbackend.FS, id cluster.ServiceID, epoch uint64) (Volume, []byte, error) {
	name := descriptorName(id, epoch)
	b, err := readFile(fsys, name)
	if err != nil {
		return Volume{}, nil, fmt.Errorf("discovery: volume %s: %w", id, err)
	}
	v, err := DecodeVolume(b)
	if err != nil {
		return Volume{}, nil, fmt.Errorf("discovery: volume descriptor %s: %w", name, err)
	}
	if v.ID != id || uint64(v.Epoch) != epoch {
		return Volume{}, nil, misplaced(name, fmt.Sprintf("descriptor of volume %s, epoch %d", v.ID, v.Epoch))
	}
	return v, b, nil
}

func descriptorName(id cluster.ServiceID, epoch uint64) string {
	return VolumeDir(id) + "/" + epochName(cluster.Epoch(epoch))
}

func epochName(e cluster.Epoch) string { return fsbackend.GenerationName(uint64(e)) }

// volumeFile is a descriptor with the slot tables as its file has them: rows of slotsPerRow
// indexes, separated by spaces.
type volumeFile struct {
	Volume
	Slots    []string `json:"slots"`
	KeySlots []string `json:"key_slots,omitempty"`
}

const slotsPerRow = 64

// Append encodes v as a control file (internal/control/FORMAT.md, "volume"), and appends the bytes
// to b. The volume must be valid.
func (v Volume) Append(b []byte) []byte {
	return control.Append(b, volumeKinds[v.version()-1],
		&volumeFile{v, encodeSlots(v.Slots), encodeSlots(v.KeySlots)})
}

// version returns the lowest format version that can express the descriptor. Version 2 adds
// KeySlots and BucketSlots, and version 3 adds Leaving. A volume with added name servers needs
// version 3 too: those servers have no records, and programs that know only version 2 would look
// for records on them.
func (v *Volume) version() int {
	switch {
	case len(v.Leaving) > 0 || v.HasAddedNames():
		return 3
	case v.KeySlots != nil || v.BucketSlots != 0:
		return 2
	}
	return 1
}

// encodeSlots formats a slot table for the descriptor's file: rows of slotsPerRow decimal numbers,
// separated by spaces.
func encodeSlots(slots []uint16) (rows []string) {
	for row := range slices.Chunk(slots, slotsPerRow) {
		var text []byte
		for i, s := range row {
			if i > 0 {
				text = append(text, ' ')
			}
			text = strconv.AppendUint(text, uint64(s), 10)
		}
		rows = append(rows, string(text))
	}
	return rows
}

// decodeSlots is the inverse of encodeSlots. It does not check the length of the table.
func decodeSlots(rows []string) (slots []uint16, err error) {
	for _, row := range rows {
		for text := range strings.SplitSeq(row, " ") {
			s, err := strconv.ParseUint(text, 10, 16)
			if err != nil {
				return nil, fault.New(fault.Corrupt, "volume descriptor: %q is no index of a name server", text)
			}
			slots = append(slots, uint16(s))
		}
	}
	return slots, nil
}

// DecodeVolume decodes the output of Append. It returns the errors of [control.Decode], and
// fault.Corrupt for impossible values.
func DecodeVolume(b []byte) (Volume, error) {
	// A descriptor of release 0.1.0 is converted to the current format first.
	b, err := format1.Translate(b)
	if err != nil {
		return Volume{}, err
	}
	// Try each version of the format, the newest first, until one matches the file's header.
	var f volumeFile
	for _, kind := range slices.Backward(volumeKinds[:]) {
		err = control.Decode(b, kind, &f)
		if !errors.Is(err, fault.NotSupported) {
			break
		}
	}
	if err != nil {
		return Volume{}, err
	}
	v := f.Volume
	v.Slots, err = decodeSlots(f.Slots)
	if err != nil {
		return Volume{}, err
	}
	v.KeySlots, err = decodeSlots(f.KeySlots)
	if err != nil {
		return Volume{}, err
	}
	if err := v.validate(); err != nil {
		return Volume{}, fault.Wrap(fault.Corrupt, err, "")
	}
	return v, nil
}

func (v Volume) validate() error {
	bad := func(what string) error { return fault.New(fault.Invalid, "volume descriptor: %s", what) }
	wrongKeySlots := v.KeySlots != nil && len(v.KeySlots) != Slots
	switch {
	case v.ID.Type() != cluster.TypeVolume:
		return bad("its id is not a volume id")
	case v.Epoch == 0:
		return bad("it has no epoch")
	case !validServers(v.Names, cluster.TypeName):
		return bad("invalid list of name servers")
	case len(v.Slots) != Slots || wrongKeySlots:
		return bad("wrong number of slots")
	case v.BucketSlots < 0 || v.BucketSlots > Slots:
		return bad("impossible number of slots of a bucket")
	case len(v.Classes) == 0 || len(v.Classes) > MaxStorageClasses || v.Classes[0].Class != StandardClass:
		return bad("invalid list of storage classes")
	case !ascendingIDs(v.Leaving):
		return bad("the servers that are being removed are not in order")
	}
	for _, table := range [][]uint16{v.Slots, v.KeySlots} {
		for _, s := range table {
			if int(s) >= len(v.Names) {
				return bad("a slot has no name server")
			}
		}
	}
	for i, c := range v.Classes {
		outOfOrder := i > 0 && v.Classes[i-1].Class >= c.Class
		if outOfOrder || !validServers(c.Servers, cluster.TypeObject) {
			return bad("invalid storage class")
		}
	}
	objects := v.Objects()
	for _, id := range v.Leaving {
		_, isName := slices.BinarySearch(v.Names, id)
		if _, isObject := slices.BinarySearch(objects, id); !isName && !isObject {
			return bad("a server that is being removed is not in the volume")
		}
	}
	return nil
}

// validServers reports whether ids are 1 to MaxServers services of a type, ascending and unique.
func validServers(ids []cluster.ServiceID, t cluster.ServiceType) bool {
	return len(ids) >= 1 && len(ids) <= MaxServers && ascendingIDs(ids) &&
		!slices.ContainsFunc(ids, func(id cluster.ServiceID) bool { return id.Type() != t })
}

// ascendingIDs reports whether ids are ascending and unique.
func ascendingIDs(ids []cluster.ServiceID) bool {
	for i := 1; i < len(ids); i++ {
		if ids[i-1] >= ids[i] {
			return false
		}
	}
	return true
}
