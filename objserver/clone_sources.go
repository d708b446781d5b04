package objserver

import (
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Clients rename a large object by copying it in parts, which makes clones, and then deleting the
// original. If the original was itself a clone, the backups know the bytes only under that clone's
// id and range, but the record with these is gone. So the clone of a clone has a sources record
// with the id and range of its source. Only repairs read that record, and a rebuild drops it.

// formerSource is a clone from which another clone was made. It may have been deleted since.
type formerSource struct {
	id cluster.ObjectID
	origin
}

const (
	sourcesVersion = 1
	sourceBytes    = len(cluster.ObjectID{}) + originBytes
	maxSources     = 4 // a sources record keeps only this many of the newest sources
)

// sourcesOf returns the sources record for a new clone. The parameter "from" is the object that is
// cloned. The record lists that object, followed by the clones from which it was made. The record
// is empty if that object's id is zero, or if the object is not a clone itself. sourcesOf returns
// fault.NotFound if the object does not exist, because no clone may be made of a deleted object.
func sourcesOf(g getter, from cluster.ObjectID) ([]byte, error) {
	if from.IsZero() {
		return nil, nil
	}
	h, _, ok, err := loadExisting(g, from)
	switch {
	case err != nil:
		return nil, err
	case !ok:
		return nil, errNotFound(from)
	case h.Sharing != isClone:
		return nil, nil
	}
	earlier, err := loadSources(g, h.Origin.Object, from)
	if err != nil {
		return nil, err
	}
	return encodeSources(append([]formerSource{{from, h.Origin}}, earlier...)), nil
}

// loadSources returns the clones from which a clone was made, the newest first.
func loadSources(g getter, origin, clone cluster.ObjectID) ([]formerSource, error) {
	v, _, err := g.Get(appendCloneKey(nil, origin, clone))
	if err != nil {
		return nil, err
	}
	return decodeSources(v)
}

// encodeSources returns a sources record with the first maxSources elements of all.
func encodeSources(all []formerSource) []byte {
	b := []byte{sourcesVersion}
	for _, s := range all[:min(len(all), maxSources)] {
		b = s.origin.append(append(b, s.id[:]...))
	}
	return b
}

// decodeSources decodes a sources record: a version byte, followed by the id and the origin of each
// source. An empty value has no sources.
func decodeSources(v []byte) (all []formerSource, err error) {
	if len(v) == 0 {
		return nil, nil
	}
	// A valid length is that of whole sources, plus 1 for the version byte.
	if v[0] != sourcesVersion || len(v)%sourceBytes != 1 {
		return nil, fault.Undecodable("the sources record", v, sourcesVersion)
	}
	for v = v[1:]; len(v) > 0; {
		s := formerSource{id: cluster.ObjectID(v)}
		s.origin, v, err = decodeOrigin(v[len(s.id):])
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}
