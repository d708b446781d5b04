package agent

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
)

// kmsProblems has the texts of the alarms. %s stands for the hosts.
var kmsProblems = []struct {
	alarm discovery.GatewayProblem
	Problem
}{
	{discovery.VaultTokenRefused, Problem{Down: true,
		What:   "Vault refuses the token of %s: requests with SSE-KMS get 503",
		Advice: "put a valid token into the file that the setting kms-token names. No restart is needed"}},
	{discovery.VaultAway, Problem{Down: true,
		What:   "Vault does not work for %s: requests with SSE-KMS get 503",
		Advice: "check whether Vault runs and is unsealed. The log of the gateway has the cause"}},
	{discovery.KeyFileUnusable, Problem{Down: true,
		What:   "the file with KMS keys can't be used on %s: requests with SSE-KMS get 503",
		Advice: "repair the file that the setting kms names. The log of the gateway has the cause"}},
	{discovery.VaultTokenEnds, Problem{
		What: "the Vault token on %s expires soon, and can't be renewed",
		Advice: "put a new token into the file that the setting kms-token names. Use a periodic token, because ostor " +
			"can renew it for ever"}},
}

// checkAlarms adds the problems that gateways have with their key management service and their
// event targets.
func (h *Health) checkAlarms(fsys fsbackend.FS, now time.Time) {
	alarms, err := discovery.Alarms(fsys)
	if err != nil {
		h.add(false, err.Error(), unreadableAdvice)
	}
	affected := map[discovery.GatewayProblem][]string{} // names of hosts
	for _, a := range alarms {
		if a.Current(now) {
			affected[a.Problem] = slices.Compact(append(affected[a.Problem], h.hostName(a.Host)))
		}
	}
	for _, p := range kmsProblems {
		if names := affected[p.alarm]; len(names) > 0 {
			h.add(p.Down, fmt.Sprintf(p.What, someHosts(names)), p.Advice)
			h.explained["kms"] = true
		}
	}
	for _, p := range slices.Sorted(maps.Keys(affected)) {
		if name := p.Target(); name != "" {
			h.add(false, fmt.Sprintf("the event target %q does not take events from %s, so the events wait", name,
				someHosts(affected[p])), "repair the target. ostor delivers the events when the target works again. "+
				"To see the cause, run ostor admin test-target DIR --name "+name)
			h.explained["events"] = true
		}
	}
}

// someHosts names a few hosts, and counts the others.
func someHosts(names []string) string {
	switch {
	case len(names) == 1:
		return "host " + names[0]
	case len(names) <= shownIDs:
		return "the hosts " + strings.Join(names, ", ")
	}
	return fmt.Sprintf("%d hosts (%s, ...)", len(names), strings.Join(names[:shownIDs], ", "))
}
