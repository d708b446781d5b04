package console

import "ostor/gateway/admin"

// showBackups shows the results that backups have recorded in the store. It reads no repository, so
// it never waits for a backend.
func (req *request) showBackups() error {
	var list admin.BackupList
	if err := req.manage("GET", "/backups", nil, &list); err != nil {
		return err
	}
	return req.show("backups", "backups", "Backups", &list)
}
