package health

import (
	"fmt"
	"slices"
	"time"

	"ostor/internal/cluster"
)

// Space has the free and the total bytes of the storage. Size is 0 when the file system does not
// report it.
type Space struct{ Free, Size uint64 }

// Limits of the free space.
const (
	lowSpace = 10      // the percentage of free space below which there is a problem
	noSpace  = 1 << 30 // the storage is full below this many bytes, or below 1 % if that is less
)

// PercentFree returns the free space in percent of the size.
func (s Space) PercentFree() uint64 { return min(s.Free/max(s.Size/100, 1), 100) }

// isFull reports whether less than noSpace bytes and less than 1 % of the size are free.
func (s Space) isFull() bool { return s.Free < min(noSpace, s.Size/100) }

// UnfinishedRestore is a restore that has begun and not ended.
type UnfinishedRestore struct {
	Volume cluster.ServiceID // the volume whose name servers are restored; 0 = the whole store is restored
	To     time.Time         // the point in time that is being restored; zero if it is not known
}

// Problem describes the restore, and says how to finish it.
func (r UnfinishedRestore) Problem(env Environment) Problem { return restoreUnfinished.report(env, r) }

// DamagedFile is a damaged file that the next start needs.
type DamagedFile struct {
	Name   string
	Damage string // such as "missing"
}

var storageFull = Row[[]cluster.HostID]{
	Info: Info{ID: "storage-full", State: Down,
		Meaning: "Less than 1 GiB and less than 1 % of the storage is free, or a server waits for space."},
	Find: func(f *Facts) [][]cluster.HostID {
		if f.Space.isFull() {
			// Return a single cause with an empty list of hosts, because the storage is full for
			// every host.
			return [][]cluster.HostID{nil}
		}
		return allOf(f.hostsWhere(func(_ *Host, p *Process) bool {
			return slices.ContainsFunc(p.Stores, func(s Store) bool { return s.Full })
		}))
	},
	Report: func(f *Facts, hosts []cluster.HostID) Finding {
		what := "the storage is full"
		if len(hosts) > 0 {
			what += " for " + f.SomeHosts(hosts)
		}
		return Finding{What: what + ": clients can't write", Hosts: hosts,
			Advice: "delete objects, or add disks or quota. No restart is needed afterwards"}
	},
}

var storageLow = Row[Space]{
	Info: Info{ID: "storage-low", State: Degraded, Meaning: "Less than 10 % of the storage is free."},
	Find: func(f *Facts) []Space {
		return onlyIf(f.Space.Size > 0 && f.Space.PercentFree() < lowSpace && !f.hasFound(storageFull), f.Space)
	},
	Report: func(_ *Facts, s Space) Finding {
		return Finding{What: fmt.Sprintf("only %d %% of the storage is free", s.PercentFree()),
			Advice: "add disks or quota, or delete objects. When the storage is full, clients can't write"}
	},
}

var newerVersion = Row[error]{
	Info: Info{ID: "newer-version", State: Degraded, MayBeDown: true,
		Meaning: "A newer version of ostor has written a file that this version can't read."},
	Find: func(f *Facts) []error { return f.Newer },
	Report: func(f *Facts, err error) Finding {
		return Finding{What: err.Error(), Down: slices.ContainsFunc(f.Services, is(TooNew)),
			Advice: updateAdvice}
	},
}

const updateAdvice = "install the newer version of ostor that the other hosts have. Do not change or delete the file"

var restoreUnfinished = Row[UnfinishedRestore]{
	Info: Info{ID: "restore-unfinished", State: Down, Meaning: "A restore is running, or was interrupted."},
	Find: func(f *Facts) []UnfinishedRestore { return f.Restores },
	Report: func(f *Facts, r UnfinishedRestore) Finding {
		env := f.Env
		if r.Volume == 0 {
			return Finding{What: "the restore of this store from a backup is not finished", Cause: "store",
				Advice: "If the restore was interrupted, repeat " + env.Command("ostor ctl restore --all") +
					", which continues it"}
		}
		flags := []string{"--all"}
		if !r.To.IsZero() {
			flags = append(flags, "--at", r.To.Format(time.RFC3339))
		}
		return Finding{Cause: "names",
			What: fmt.Sprintf("a restore of volume %s is not finished: only some of its name servers are restored",
				r.Volume),
			Advice: "If the restore was interrupted, run it again with the same --backup-dir: " +
				env.OnStore("ostor ctl restore", flags...) + ". If the backups are lost, run " +
				env.OnStore("ostor ctl accept-loss", "--unfinished-restore")}
	},
}

var startFileDamaged = Row[DamagedFile]{
	Info: Info{ID: "start-file-damaged", State: Degraded,
		Meaning: "A file that the next start needs is damaged, and ostor has saved its content."},
	Find: func(f *Facts) []DamagedFile { return f.StartFiles },
	Report: func(f *Facts, file DamagedFile) Finding {
		return Finding{What: "the file " + file.Name + " is " + file.Damage + ", and the next start needs it",
			Advice: "ostor has saved the right content. To put it back, run " +
				f.Env.OnStore("ostor ctl restore-files") + ". No restart is needed. Then check the disk"}
	},
}

var recordUnreadable = Row[error]{
	Info: Info{ID: "record-unreadable", State: Degraded,
		Meaning: "A record of backups, losses, repairs, alarms or maintenance can't be read."},
	Find: func(f *Facts) []error { return f.Unreadable },
	Report: func(f *Facts, err error) Finding {
		return Finding{What: err.Error(), Advice: f.Env.checkFiles()}
	},
}

// checkFiles returns the advice for files of the store that can't be read.
func (env Environment) checkFiles() string {
	return "check that the file system is mounted, and that the files in " + env.store() +
		" belong to the user of ostor"
}

// WithSpace returns problems, plus the problem of a full or nearly full storage if s shows one. It
// is for a verdict that was made without knowing the free space.
func WithSpace(problems []Problem, s Space) []Problem {
	if slices.ContainsFunc(problems, func(p Problem) bool { return p.ID == storageFull.ID }) {
		return problems
	}
	all := slices.Concat(judge(&Facts{Space: s}, []Check{storageFull, storageLow}).Problems, problems)
	Sort(all)
	return all
}
