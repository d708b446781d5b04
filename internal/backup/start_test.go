package backup_test

import (
	"context"
	"io"

	"ostor"
	"ostor/daemon"
	"ostor/internal/backup"
	"ostor/internal/s3client"
)

// Package ostor imports package backup, so only an external test package can import ostor to start
// a store.
func init() {
	backup.StartStore = func(ctx context.Context, dir string, c *daemon.Config) (io.Closer, string, s3client.Keys) {
		s, err := ostor.Start(ctx, ostor.Options{Dir: dir, Config: c})
		if err != nil {
			panic(err)
		}
		return s, s.Endpoint, s3client.Keys{AccessKey: s.AccessKey, SecretKey: s.SecretKey}
	}
}
