package serve

import (
	"cmp"
	"errors"
	"io/fs"
	"os"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/driveimport"
	"ostor/daemon"
	"ostor/gateway/s3"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/miniodrive"
	"ostor/internal/text/parse"
	"ostor/migrate"
)

// isNew reports whether the directory has no store that has ever served.
func (s *start) isNew() bool {
	return fault.KindOf(daemon.IsStore(s.dir)) == fault.NotFound || driveimport.IsPending(s.dir)
}

// beginImport returns the import that must end before the directory is served, or nil.
func (s *start) beginImport() (*driveimport.Import, error) {
	c := &s.config
	kmsKey, keyErr := s.minio.KMSKey() // a later start need not warn of it
	// Only a command line for MinIO begins an import. Each one continues it.
	if !driveimport.IsPending(s.dir) || !s.asMinIO && driveimport.DriveOf(s.dir) == s.dir {
		return nil, nil
	}
	if keyErr != nil {
		return nil, keyErr
	}
	root, err := c.RootKey()
	if err != nil {
		return nil, err
	}
	if root.AccessKey == "" || s.defaultKeys {
		access, secret, err := storedKeys(driveimport.DriveOf(s.dir))
		if err != nil {
			return nil, err
		}
		if access != "" && (access != driveimport.DefaultKey || s.defaultKeys) {
			c.RootUser, c.RootPassword, root.AccessKey, root.Secret = access, secret, access, secret
		}
	}
	i, err := driveimport.Begin(s.dir, driveimport.Options{Skip: c.ImportSkip, Move: c.ImportMove, Region: c.Region,
		NoKMS: c.KMS == "", Log: s.log,
		Drive: miniodrive.Options{KMSKey: kmsKey, AccessKey: root.AccessKey, SecretKey: root.Secret}})
	if err != nil {
		return nil, err
	}
	s.dir, c.New = i.Store, true             // the drive shows that its file system is mounted
	if err := c.Complete(true); err != nil { // the image's host-local directory moves into the store
		return nil, errors.Join(err, i.Close())
	}
	return i, nil
}

// storedKeys returns the root keys that an old MinIO keeps on its drive, or nothing.
func storedKeys(dir string) (accessKey, secretKey string, err error) {
	d, err := miniodrive.Open(dir, miniodrive.Options{})
	if err != nil {
		return "", "", err
	}
	return d.RootKeys()
}

// openDrive opens the SOURCE of ostor migrate. It also returns the keys of MinIO's root user.
func (o *migrateOptions) openDrive(dir string) (*migrate.Store, error) {
	if o.follow || o.acls || o.sourceProfile != "" {
		return nil, cli.Usage(fault.New(fault.Invalid, "--follow, --acls and --source-profile need a server as "+
			"the source, not a directory"))
	}
	if o.into != "" && s3.CheckBucketName(o.into) != nil {
		return nil, cli.Usage(fault.New(fault.Invalid, "--into %q is not a name for a bucket: want 3 to 63 lower-case "+
			"letters, digits, hyphens and periods", o.into))
	}
	var variables config.MinIOVariables
	kmsKey, err := variables.KMSKey()
	if err != nil {
		return nil, cli.Usage(err)
	}
	root := migrate.Keys{
		AccessKey: cmp.Or(parse.Line(os.Getenv("SOURCE_ACCESS_KEY_ID")), variables.Get("ROOT_USER")),
		SecretKey: cmp.Or(parse.Line(os.Getenv("SOURCE_SECRET_ACCESS_KEY")), variables.Get("ROOT_PASSWORD"))}
	o.drive, err = miniodrive.Open(dir, miniodrive.Options{KMSKey: kmsKey, AccessKey: root.AccessKey,
		SecretKey: root.SecretKey, Into: o.into, AnyETag: o.anyETag})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, cli.Usage(fault.New(fault.Invalid, "the source %q must be a directory, or a URL like "+
			"https://minio.example.com:9000", dir))
	}
	if err != nil {
		return nil, err
	}
	if !o.dryRun { // that only counts
		if err := o.drive.CheckStopped(); err != nil {
			return nil, err
		}
	}
	root.AccessKey = cmp.Or(root.AccessKey, driveimport.DefaultKey)
	return migrate.DriveStore(o.drive, root), nil
}
