package health

import (
	"fmt"

	"ostor/internal/cluster"
)

// Alarm says that a gateway has a problem with a service outside of ostor.
type Alarm struct {
	Host   cluster.HostID
	KMS    KMSCause // "" if the alarm is about an event target
	Target string   // the name of an event target that fails
}

// KMSCause is what is wrong with the keys for SSE-KMS.
type KMSCause string

// The values of KMSCause. They are part of file names on the mount, so they must never change.
const (
	VaultTokenEnds    KMSCause = "token-ends"
	VaultTokenRefused KMSCause = "token-refused"
	VaultAway         KMSCause = "vault-away"
	KeyFileUnusable   KMSCause = "key-file"
)

var kmsFails = Row[shared[Alarm]]{
	Info: Info{ID: "kms-fails", State: Down, Meaning: "Gateways can't use Vault, or the file with the KMS keys."},
	Find: alarmsThat(func(a Alarm) bool {
		return a.KMS == VaultTokenRefused || a.KMS == VaultAway || a.KMS == KeyFileUnusable
	}),
	Report: func(f *Facts, a shared[Alarm]) Finding {
		finding := Finding{Cause: string(a.cause.KMS), Hosts: a.hosts}
		switch a.cause.KMS {
		case VaultTokenRefused:
			finding.What = "Vault refuses the token of "
			finding.Advice = "put a valid token into the file that the setting kms-token names. No restart is needed"
		case VaultAway:
			finding.What = "Vault does not work for "
			finding.Advice = "check whether Vault runs and is unsealed. The log of the gateway has the cause"
		default:
			finding.What = "the file with KMS keys can't be used on "
			finding.Advice = "repair the file that the setting kms names. The log of the gateway has the cause"
		}
		finding.What += f.SomeHosts(a.hosts) + ": requests with SSE-KMS get 503"
		return finding
	},
}

var kmsTokenEnds = Row[shared[Alarm]]{
	Info: Info{ID: "kms-token-ends", State: Degraded, Meaning: "The token for Vault expires soon."},
	Find: alarmsThat(func(a Alarm) bool { return a.KMS == VaultTokenEnds }),
	Report: func(f *Facts, a shared[Alarm]) Finding {
		return Finding{What: "the Vault token on " + f.SomeHosts(a.hosts) + " expires soon, and can't be renewed",
			Advice: "put a new token into the file that the setting kms-token names. Use a periodic token, because " +
				"ostor can renew it for ever", Hosts: a.hosts}
	},
}

var eventTargetFails = Row[shared[Alarm]]{
	Info: Info{ID: "event-target-fails", State: Degraded, Meaning: "An event target does not take events."},
	Find: alarmsThat(func(a Alarm) bool { return a.Target != "" }),
	Report: func(f *Facts, a shared[Alarm]) Finding {
		name := a.cause.Target
		return Finding{Hosts: a.hosts,
			What: fmt.Sprintf("the event target %q does not take events from %s, so the events wait", name,
				f.SomeHosts(a.hosts)),
			Advice: "repair the target. ostor delivers the events when the target works again. To see the cause, " +
				"run " + f.Env.OnStore("ostor admin test-target", "--name", name)}
	},
}

// alarmsThat returns a Row.Find that finds the alarms for which holds returns true. The same alarm
// on several hosts is one cause.
func alarmsThat(holds func(Alarm) bool) func(*Facts) []shared[Alarm] {
	return func(f *Facts) (all []shared[Alarm]) {
		for _, a := range where(f.Alarms, holds) {
			// Leave the host out of the cause, so that equal alarms of different hosts are merged.
			all = share(all, Alarm{KMS: a.KMS, Target: a.Target}, a.Host)
		}
		return all
	}
}
