package backup

import (
	"bytes"
	"context"
	"strings"

	"ostor/internal/backup/repository"
	"ostor/nameserver"
)

// Neighbours describes a prefix that selects more than the folder or the object of its name, as
// run1 also selects run10/.
type Neighbours struct {
	Names     []string // the first few other folders and objects; a folder ends with a slash
	More      bool     // Names is not complete
	HasFolder bool     // the snapshot has the folder whose name is the prefix
	Changes   bool     // the restore may change objects that exist
}

// namedNeighbours is the most names that Neighbours.Names lists.
const namedNeighbours = 5

// checkNeighbours calls r.Neighbours if the prefix of a restore also selects folders or objects
// with longer names.
func (r *Restore) checkNeighbours(ctx context.Context, p *partRestore, tree repository.Tree) error {
	prefix := p.From.Prefix
	if r.Neighbours == nil || prefix == "" || strings.HasSuffix(prefix, "/") {
		return nil
	}
	// n.Changes says that the restore may change existing objects, which a dry run and a restore
	// into a new bucket cannot.
	n := Neighbours{Changes: !p.DryRun && !p.isNew}

	// Walk through the names that begin with the prefix. Each folder takes only one lookup. n.More
	// is set when there are more neighbours than n.Names may hold.
	for from := prefix; !n.More; {
		key, err := r.firstKey(ctx, p, tree, from)
		if err != nil {
			return err
		}
		rest, selected := strings.CutPrefix(key, prefix)
		if !selected {
			break
		}
		// The neighbour is the object itself, or its folder if a slash follows the prefix in the
		// key.
		name := key
		from = key + "\x00" // the lowest key that is greater
		if folder, _, found := strings.Cut(rest, "/"); found {
			name = prefix + folder + "/"
			// Skip the rest of the folder: "0" is the character after "/".
			from = prefix + folder + "0"
		}
		switch {
		case name == prefix, name == prefix+"/": // the user has meant these, so they are no neighbours
		case len(n.Names) == namedNeighbours:
			n.More = true
		default:
			n.Names = append(n.Names, name)
		}
	}
	if len(n.Names) == 0 {
		return nil
	}
	// Find out whether the prefix is also the name of a folder, which the user has probably meant.
	key, err := r.firstKey(ctx, p, tree, prefix+"/")
	if err != nil {
		return err
	}
	n.HasFolder = strings.HasPrefix(key, prefix+"/")
	return r.Neighbours(n)
}

// firstKey returns the first key of the saved bucket that is not less than from, or "".
func (r *Restore) firstKey(ctx context.Context, p *partRestore, tree repository.Tree, from string) (string, error) {
	next := r.Repository.Entries(ctx, tree.Runs, nameserver.ItemsBelow(p.from.ID, from))
	for {
		e, err := next()
		if e == nil || !bytes.HasPrefix(e.Key, nameserver.ItemsBelow(p.from.ID, "")) {
			return "", err
		}
		it, err := nameserver.DecodeItem(e.Key, e.Value)
		if err != nil {
			return "", err
		}
		// Skip the changes that wait for event targets or replication, as a restore of a bucket
		// does.
		if it.Kind != nameserver.ItemChange {
			return it.Entry.Key, nil
		}
	}
}
