package health

import (
	"errors"
	"syscall"

	"ostor/internal/fault"
)

// The checks in this file are about a store whose facts can't be gathered, so Judge never reports
// them. Instead, the code that has failed to gather the facts reports one of these checks as the
// only problem.

var mountMissing = Row[error]{
	Info: Info{ID: "mount-missing", State: Unknown,
		Meaning: "The directory of the store is missing or empty on this host."},
	Report: func(f *Facts, err error) Finding {
		env := f.Env
		return Finding{What: "the store is not there: " + err.Error(),
			Advice: "mount the file system of " + env.store() + ", or name the right directory. To see what is " +
				"mounted there, run " + env.OnStore("findmnt --target") + ". " + env.askElsewhere()}
	},
}

var mountHangs = Row[error]{
	Info: Info{ID: "mount-hangs", State: Unknown, Meaning: "The mount does not answer."},
	Report: func(f *Facts, err error) Finding {
		return Finding{What: err.Error(), Advice: "check the file system, and the network to it. Run " +
			f.Env.Command("ostor status") + " on each host, to see whose mount does not work"}
	},
}

var storeUnreadable = Row[error]{
	Info: Info{ID: "store-unreadable", State: Unknown, Meaning: "The volumes or the heartbeats can't be read."},
	Report: func(f *Facts, err error) Finding {
		if fault.IsNewer(err) {
			return Finding{What: err.Error(), Advice: updateAdvice, Cause: "newer-version"}
		}
		// CephFS returns ESHUTDOWN to a client that is on its blocklist.
		if errors.Is(err, syscall.ESHUTDOWN) {
			return Finding{What: "the file system has cut this host off: " + err.Error(), Cause: "fenced",
				Advice: "this host was fenced, or was silent for too long. As root, " + afterFence}
		}
		return Finding{What: "the storage can't be read: " + err.Error(),
			Advice: f.Env.checkFiles() + ". " + f.Env.askElsewhere()}
	},
}

var statusLate = Row[struct{}]{
	Info: Info{ID: "status-late", State: Unknown,
		Meaning: "The gateway has no recent answers of the hosts and the storage."},
	Report: func(*Facts, struct{}) Finding {
		return Finding{What: "the hosts or the storage are slow to answer",
			Advice: "wait some seconds, and look at the state again"}
	},
}

var endpointFails = Row[error]{
	Info: Info{ID: "endpoint-fails", State: Unknown,
		Meaning: "The gateway of `--endpoint-url` does not answer, or refuses the key."},
	Report: func(f *Facts, err error) Finding {
		return Finding{What: err.Error(), Advice: "check the address and the keys, or ask another gateway. On a " +
			"host of the store, " + f.Env.Command("ostor status") + " needs neither"}
	},
}

// MountMissing is the problem of a directory that has no store.
func MountMissing(env Environment, err error) Problem { return mountMissing.report(env, err) }

// MountHangs is the problem of a mount that has not answered in time.
func MountHangs(env Environment, err error) Problem { return mountHangs.report(env, err) }

// StoreUnreadable is the problem of a mount that answers with an error.
func StoreUnreadable(env Environment, err error) Problem { return storeUnreadable.report(env, err) }

// StatusLate is the problem of a verdict that is too old to promise that all is well.
func StatusLate() Problem { return statusLate.report(Environment{}, struct{}{}) }

// EndpointFails is the problem of a gateway that does not answer the request for its verdict, or
// refuses it.
func EndpointFails(env Environment, err error) Problem { return endpointFails.report(env, err) }

// report returns the problem for one cause, without any facts about the store.
func (r Row[C]) report(env Environment, cause C) Problem {
	return r.problem(r.Report(&Facts{Env: env}, cause))
}

// askElsewhere returns the advice on how to get the status when this host cannot read the store.
func (env Environment) askElsewhere() string {
	return "Other hosts may still serve: run " + env.Command("ostor status") + " there, or ask a gateway with " +
		env.Command("ostor status --endpoint-url URL")
}
