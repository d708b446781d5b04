package console

import (
	"cmp"
	"encoding/json"
	"strings"

	"ostor/gateway/admin"
)

// actionWords has the manual's words for actions of the audit log. The log has the names of the
// management API, which calls an account a user, and a key set an account.
var actionWords = map[string]string{
	"create-account": "Create a key set of", "change-account": "Change a key set of",
	"delete-account": "Delete a key set of",

	"create-key": "Create a key of", "delete-key": "Delete a key of", "reissue-key": "Replace a key of",
	"disable-key": "Disable a key of", "enable-key": "Enable a key of", "replace-key": "Change a secret key of",

	"put-group": "Set operator group", "delete-group": "Delete operator group",
	"put-target": "Set event target", "delete-target": "Delete event target",
	"create-bucket": "Create bucket", "change-bucket": "Change bucket", "delete-bucket": "Delete bucket",
	"change-defaults": "Change default limits", "change-settings": "Change settings",
	"announce-maintenance": "Announce maintenance of", "end-maintenance": "End maintenance of",
	"delete-traffic": "Delete usage records", "replicate-bucket": "Replicate existing objects of",
	"set-replication-target": "Set the replication target of", "retry-failed-copies": "Retry failed copies of",
}

// Words returns the action of an entry as the manual says it. Operations of S3 and IAM keep their
// names.
func (*auditPage) Words(e admin.AuditEntry) string {
	verb, isUser := strings.CutSuffix(e.Action, "-user")
	if verb, known := userVerbs[verb]; isUser && known {
		return verb + " " + kindInEntry(&e)
	}
	return cmp.Or(actionWords[e.Action], e.Action)
}

var userVerbs = map[string]string{"create": "Create", "change": "Change", "delete": "Delete"}

// kindInEntry returns whether an entry is about an "account", a "user" or a "role". The management
// API calls all three a user.
func kindInEntry(e *admin.AuditEntry) string {
	var u admin.User
	if json.Unmarshal(e.After, &u) != nil && json.Unmarshal(e.Before, &u) != nil {
		// The audit entry of a failed change may have no record of the user, neither before nor
		// after the change.
		return "account or user"
	}
	const noAddress = "" // only the kind matters, and not the account's e-mail address
	switch w := u.Who(noAddress); {
	case w.Role:
		return "role"
	case w.User != "":
		return "user"
	}
	return "account"
}
