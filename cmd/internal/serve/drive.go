package serve

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/driveimport"
	"ostor/cmd/internal/miniodefaults"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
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

// beginImport begins or continues the import of a MinIO drive, which must end before the directory
// is served. It returns nil if there is nothing to import. Otherwise it points s.dir to the store
// inside the drive.
func (s *start) beginImport() (*driveimport.Import, error) {
	c := &s.config
	// Read the KMS key even without an import. That marks its variables as used, so that later
	// starts do not warn of them.
	kmsKey, keyErr := s.minio.KMSKey(inImage())
	if !driveimport.IsPending(s.dir) {
		return nil, nil
	}
	// Only a start with MinIO's command line begins an import, but any start continues an
	// unfinished one.
	hasBegun := driveimport.DriveOf(s.dir) != s.dir
	if !s.asMinIO && !hasBegun {
		return nil, nil
	}
	if keyErr != nil {
		return nil, keyErr
	}
	root, err := c.RootKey()
	if err != nil {
		return nil, err
	}
	drive := miniodrive.Options{KMSKey: kmsKey, AccessKey: root.AccessKey, SecretKey: root.Secret}
	const isImport = true
	if err := s.completeKeys(driveimport.DriveOf(s.dir), &drive, isImport); err != nil {
		return nil, err
	}
	i, err := driveimport.Begin(s.dir, driveimport.Options{Skip: c.ImportSkip, Move: c.ImportMove, Region: c.Region,
		NoKMS: c.KMS == "", Log: s.log, Drive: drive, UploadExpiry: s.minio.Get(miniodefaults.ExpiryVariable)})
	if err != nil {
		return nil, err
	}
	if err := noteRootAccess(i.Store, drive.NoRootAccess); err != nil {
		return nil, errors.Join(err, i.Close())
	}
	s.dir = i.Store
	// Allow a new store here. The drive of MinIO in the directory proves that the file system is
	// mounted.
	c.New = true
	// Complete the settings again, because in the container image the host-local directory moves
	// into the store.
	const usesLocalDir = true
	if err := c.Complete(usesLocalDir); err != nil {
		return nil, errors.Join(err, i.Close())
	}
	return i, nil
}

// checkUploadExpiry makes the start warn that MinIO's variable for the expiry of uploads is
// ignored, unless the store has the same value. Only an import copies the variable into the store's
// setting.
func (s *start) checkUploadExpiry() {
	variable := s.minio.Get(miniodefaults.ExpiryVariable)
	const noStoredValue = ""
	if variable != "" &&
		miniodefaults.ExpiryOf(variable, noStoredValue).After != storedUploadExpiry(cli.StoreIn(s.dir)) {
		s.minio.Ignore(miniodefaults.ExpiryVariable)
	}
}

// storedUploadExpiry returns the store's expiry of abandoned uploads. It returns 0 if the settings
// cannot be read, because the start of the server reports that error later.
func storedUploadExpiry(store string) time.Duration {
	fsys, err := fsbackend.NewOS(store)
	if err != nil {
		return 0
	}
	defer func() { _ = fsys.(io.Closer).Close() }()
	settings, _ := discovery.LoadSettings(fsys)
	return time.Duration(settings.Number(discovery.SettingAbandonedUploads)) * time.Second
}

// openDrive opens a directory as the SOURCE of ostor migrate. The returned store has the keys of
// MinIO's root user.
func (o *migrateOptions) openDrive(dir string) (*migrate.Store, error) {
	if o.follow || o.acls || o.sourceProfile != "" {
		return nil, cli.Usage(fault.New(fault.Invalid, "--follow, --acls and --source-profile need a server as "+
			"the source, not a directory"))
	}
	if o.into != "" && s3.CheckBucketName(o.into) != nil {
		return nil, cli.Usage(fault.New(fault.Invalid, "--into %q is not a name for a bucket: want 3 to 63 lower-case "+
			"letters, digits, hyphens and periods", o.into))
	}
	options, err := o.driveOptions(dir)
	if err == nil {
		o.drive, err = miniodrive.Open(dir, options)
	}
	// If the directory does not exist, prefer this message to err. The user may have meant a URL.
	if _, statErr := os.Stat(dir); errors.Is(statErr, fs.ErrNotExist) {
		return nil, cli.Usage(fault.New(fault.Invalid, "the source %q must be a directory, or a URL like "+
			"https://minio.example.com:9000", dir))
	}
	if err != nil {
		return nil, err
	}
	// A dry run only counts the objects, so it allows MinIO to be running.
	if !o.dryRun {
		if err := o.drive.CheckStopped(); err != nil {
			return nil, err
		}
	}
	return migrate.DriveStore(o.drive, migrate.Keys{AccessKey: cmp.Or(options.AccessKey, driveimport.DefaultKey),
		SecretKey: options.SecretKey}), nil
}

// driveOptions finds MinIO's keys for a drive. A dry run without a target previews an import, so in
// that case driveOptions finds the keys as ostor server does. A copy to another ostor uses only the
// keys that MinIO's variables name: ostor's own settings then belong to the target, and default
// keys may never have been in use.
func (o *migrateOptions) driveOptions(dir string) (options miniodrive.Options, err error) {
	access := parse.Line(os.Getenv("SOURCE_ACCESS_KEY_ID"))
	secret := parse.Line(os.Getenv("SOURCE_SECRET_ACCESS_KEY"))
	// The run previews an import if it is a dry run of a MinIO drive, without a target or keys for
	// the source.
	isImport := o.dryRun && o.to+o.profile+access+secret == "" && daemon.IsDrive(dir)

	// Find the keys with the same code as a server uses when it starts. Begin with MinIO's
	// variables, or for an import with all settings of this host.
	var s start
	if err := s.minio.ReadFile(inImage()); err != nil {
		return options, cli.Usage(err)
	}
	if isImport && s.minio.UsualFileError != nil {
		return options, cli.Usage(s.minio.UsualFileError)
	}
	o.uploadExpiry = s.minio.Get(miniodefaults.ExpiryVariable)
	c := &s.config
	c.RootUser = s.minio.Get("ROOT_USER")
	c.RootUserFile = s.minio.Get("ROOT_USER_FILE")
	c.RootPassword = s.minio.Get("ROOT_PASSWORD")
	c.RootPasswordFile = s.minio.Get("ROOT_PASSWORD_FILE")
	if isImport {
		// AddOfHost returns the function that reads the settings. The empty command has no flags
		// that could change them.
		*c, err = config.AddOfHost(new(cobra.Command))()
		if err != nil {
			return options, err
		}
		s.ownKeys = config.HasOwnKeys(c)
	}
	const isNew, noConfigDir = true, ""
	// A copy ignores the error, which is about the keys in ~/.minio, and drops the keys from there
	// or MinIO's default keys.
	if err := s.chooseKeys(isNew, noConfigDir); err != nil && isImport {
		return options, err
	}
	if s.defaultKeys && !isImport {
		c.RootUser = ""
		c.RootPassword = ""
	}
	config.FindKeyFiles(c)
	root, err := c.RootKey()
	// Only an import needs a valid pair of keys. For a copy, the access key alone identifies the
	// root user.
	if err != nil && isImport {
		return options, cli.Usage(err)
	}
	options = miniodrive.Options{Into: o.into, AnyETag: o.anyETag,
		AccessKey: cmp.Or(access, root.AccessKey, c.RootUser), SecretKey: cmp.Or(secret, root.Secret, c.RootPassword)}
	options.KMSKey, err = s.minio.KMSKey(inImage())
	if err != nil {
		return options, cli.Usage(err)
	}
	err = s.completeKeys(dir, &options, isImport)
	return options, err
}
