package health

import (
	"fmt"
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/text/parse"
)

// Losses sums up the loss records of a volume (package loss).
type Losses struct {
	Volume           cluster.ServiceID
	Missing, Damaged int                 // numbers of objects; the true numbers may be higher
	Incomplete       []cluster.ServiceID // object servers that lack objects
	Restored         []cluster.ServiceID // name servers that were restored from a backup
	Unconfirmed      []cluster.ServiceID // name servers that may lack names
	Copied           bool                // the files of the volume are a copy
}

const replaceObjects = "Upload these objects again, or delete them"

var contentsLost = Row[Losses]{
	Info: Info{ID: "contents-lost", State: Down, Meaning: "Object servers lack the contents of some objects."},
	Find: lossesThat(func(l Losses) bool { return l.Missing+len(l.Incomplete) > 0 }),
	Report: func(f *Facts, l Losses) Finding {
		env := f.Env
		what := contentOf(l.Missing, l.Volume) + " is lost"
		if len(l.Incomplete) > 0 {
			what = "contents are lost on " + plural(l.Incomplete, "object server")
		}
		return Finding{What: what + ": reads get 410 (Gone)",
			Advice: env.whileStopped(env.rebuild()) + ". fsck recovers what it can, and lists the objects that stay " +
				"lost. " + replaceObjects + ". If you have a backup, first try to take their contents from it with " +
				env.OnStore("ostor fsck --repair")}
	},
}

var contentsDamaged = Row[Losses]{
	Info: Info{ID: "contents-damaged", State: Down,
		Meaning: "The contents of some objects do not match their checksums."},
	Find: lossesThat(func(l Losses) bool { return l.Damaged > 0 }),
	Report: func(f *Facts, l Losses) Finding {
		return Finding{What: contentOf(l.Damaged, l.Volume) + " is damaged: reads fail",
			Advice: "find the names of the damaged objects in the log, or run " +
				f.Env.OnStore("ostor fsck --payloads") + ". " + replaceObjects}
	},
}

var volumeCopied = Row[Losses]{
	Info: Info{ID: "volume-copied", State: Degraded,
		Meaning: "The files of a volume are a copy that fsck has not checked."},
	Find: lossesThat(func(l Losses) bool { return l.Copied }),
	Report: func(f *Facts, l Losses) Finding {
		return Finding{What: fmt.Sprintf("the files of volume %s are a copy, perhaps made while ostor ran, so some "+
			"objects may have no contents", l.Volume),
			Advice: f.Env.whileStopped(f.Env.rebuild()) + ". This warning ends when fsck finds no problem"}
	},
}

var namesRestored = Row[Losses]{
	Info: Info{ID: "names-restored", State: Degraded,
		Meaning: "Name servers were restored from an earlier time, and fsck has not run since."},
	Find: lossesThat(func(l Losses) bool { return len(l.Restored) > 0 }),
	Report: func(f *Facts, l Losses) Finding {
		return Finding{What: "the object names on " + plural(l.Restored, "name server") + " were restored from an " +
			"earlier time, so some of them may have no contents",
			Advice: f.Env.whileStopped(f.Env.rebuild()) + ". Until then, ostor does not free the space of " +
				"contents that have no name"}
	},
}

var namesUnconfirmed = Row[Losses]{
	Info: Info{ID: "names-unconfirmed", State: Degraded,
		Meaning: "Nobody has confirmed that the names of a restored name server are complete."},
	Find: lossesThat(func(l Losses) bool { return len(l.Unconfirmed) > 0 }),
	Report: func(f *Facts, l Losses) Finding {
		return Finding{What: "the object names on " + plural(l.Unconfirmed, "name server") + " are not confirmed to " +
			"be complete, so the space of deleted objects is not freed",
			Advice: "check that no object is missing from your buckets. Then run " +
				f.Env.OnStore("ostor ctl confirm-names")}
	},
}

// lossesThat returns a function for Row.Find that finds the volumes whose losses meet a condition.
func lossesThat(holds func(Losses) bool) func(*Facts) []Losses {
	return func(f *Facts) []Losses { return where(f.Losses, holds) }
}

// keepsGarbage reports whether a recorded loss stops ostor from freeing space. The record that a
// volume's files are a copy (Losses.Copied) does not have this effect.
func (f *Facts) keepsGarbage() bool {
	return slices.ContainsFunc(f.Losses, func(l Losses) bool {
		return l.Missing+l.Damaged+len(l.Incomplete)+len(l.Restored)+len(l.Unconfirmed) > 0
	})
}

// contentOf returns words such as "the content of at least 3 objects of volume V".
func contentOf(objects int, volume cluster.ServiceID) string {
	return fmt.Sprintf("the content of at least %s of volume %s", parse.FormatCount(objects, "object"), volume)
}
