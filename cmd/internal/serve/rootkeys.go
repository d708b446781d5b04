package serve

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"ostor/cmd/internal/driveimport"
	"ostor/daemon"
	"ostor/internal/base/atomicfile"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/miniodrive"
	"ostor/internal/text/parse"
)

// chooseKeys gives the first user the root keys that MinIO would find outside of its drive.
// configDir is the value of --config-dir.
func (s *start) chooseKeys(isNew bool, configDir string) error {
	c := &s.config
	// Accept MinIO's older variables MINIO_ACCESS_KEY and MINIO_SECRET_KEY.
	s.minio.TakeOlderKeys(c)
	// Files with the names of MinIO's secrets may belong to an application. So they only count for
	// a new store, and for a store that began with them.
	_, err := os.Stat(keyFilesFile(c))
	mayUseKeyFiles := isNew || err == nil
	s.keyFiles = inImage() && !s.ownKeys && mayUseKeyFiles
	if s.keyFiles {
		s.minio.TakeKeyFiles(c)
	}

	// Everybody knows MinIO's default keys, so only a new store in the image gets them. On a host,
	// "server" may be a typo for "serve".
	hasKeys := c.RootUser+c.RootUserFile+c.RootPassword+c.RootPasswordFile != ""
	if !inImage() || !isNew || hasKeys || s.minio.MayChooseKeys() {
		return nil
	}
	// Take the keys from an old MinIO's config.json if there is one, and otherwise MinIO's default
	// keys.
	files := inHomes("config.json")
	if configDir != "" {
		files = []string{filepath.Join(configDir, "config.json")}
	}
	access, secret, err := keysAtHome(files)
	s.defaultKeys = true
	c.RootUser = cmp.Or(access, driveimport.DefaultKey)
	c.RootPassword = cmp.Or(secret, driveimport.DefaultKey)
	return err
}

// keysAtHome returns the root keys in the first of files that exists. These are files such as
// ~/.minio/config.json, where MinIO kept its configuration until 2018.
func keysAtHome(files []string) (accessKey, secretKey string, err error) {
	for _, file := range files {
		b, err := parse.ReadFile(file, parse.SettingsLimit)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		var c miniodrive.Config
		if err == nil {
			c, err = miniodrive.ParseConfig(b)
		}
		accessKey, secretKey = c.RootKeys()
		// Wrap returns nil if err is nil.
		return accessKey, secretKey, fault.Wrap(fault.Invalid, err, "set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD, "+
			"because %s may have MinIO's keys", file)
	}
	return "", "", nil
}

// completeKeys adds to o what the configuration on a drive says about MinIO's root user. For an
// import, it also takes the root keys from that configuration, unless the environment has other
// keys.
func (s *start) completeKeys(dir string, o *miniodrive.Options, isImport bool) error {
	o.OldAccessKey = cmp.Or(s.minio.Get("ROOT_USER_OLD"), s.minio.Get("ACCESS_KEY_OLD"))
	o.OldSecretKey = cmp.Or(s.minio.Get("ROOT_PASSWORD_OLD"), s.minio.Get("SECRET_KEY_OLD"))
	d, err := miniodrive.Open(dir, *o)
	if err != nil {
		return err
	}
	stored, err := d.Config()
	// A configuration that cannot be read stops an import only if the root keys would have to come
	// from it, or if the error is not about the file's content.
	switch {
	// The configuration was read, or this is no import and can do without it.
	case err == nil, !isImport:
	case s.defaultKeys, o.AccessKey == "" && d.Format == miniodrive.FS:
		return fmt.Errorf("without MINIO_ROOT_USER, look for the root keys in %w", err)
	case !miniodrive.IsUnreadable(err): // Damaged content only gets a line in the import's report.
		return err
	}
	access, secret := stored.RootKeys()
	// A configuration on the drive without keys means that MinIO has used its default keys. Such a
	// release does not look into ~/.minio.
	if access == "" && stored != nil {
		access = driveimport.DefaultKey
		secret = driveimport.DefaultKey
	}
	// The keys from the drive replace those that chooseKeys has taken for lack of any others
	// (s.defaultKeys). If there are no keys at all, the keys from the drive count unless they are
	// MinIO's default keys.
	isDefault := access == driveimport.DefaultKey && secret == driveimport.DefaultKey
	replacesKeys := s.defaultKeys || (o.AccessKey == "" && !isDefault)
	if isImport && access != "" && replacesKeys {
		s.config.RootUser = access
		s.config.RootPassword = secret
		o.AccessKey = access
		o.SecretKey = secret
	}
	o.NoRootAccess = s.refusesRoot(stored.RootAccess())
	if o.NoRootAccess && !s.ownKeys {
		// MinIO's root keys must not become valid in ostor, and they would if o had both an access
		// key and a secret key. So pass them as the old keys, which the import uses only to
		// decrypt.
		o.OldAccessKey = o.AccessKey
		o.OldSecretKey = o.SecretKey
		o.SecretKey = ""
	}
	return nil
}

// refusesRoot reports whether MinIO would refuse its root keys. It does if its setting root_access
// has any other value than "on". stored is that setting's value on the drive.
func (s *start) refusesRoot(stored string) bool {
	return cmp.Or(s.minio.Get("API_ROOT_ACCESS"), stored, "on") != "on"
}

// obeyRootAccess withholds the keys of MinIO's root user from the first user, if MinIO would refuse
// them. A new store then generates keys.
func (s *start) obeyRootAccess(log *slog.Logger) {
	c := &s.config
	// An import has recorded in a file whether MinIO's root access was off.
	stored := ""
	if _, err := os.Stat(noRootFile(cli.StoreIn(s.dir))); err == nil {
		stored = "off"
	}
	// Keys from ostor's own settings are not MinIO's, so root_access does not apply to them.
	if s.ownKeys {
		return
	}
	// Without MinIO's command line, obey root_access only if the store was imported from a MinIO
	// whose root access was off.
	applies := s.asMinIO || stored != ""
	if !applies || !s.refusesRoot(stored) {
		return
	}
	c.RootUser = ""
	c.RootUserFile = ""
	c.RootPassword = ""
	c.RootPasswordFile = ""
	log.Warn("ignoring MinIO's root keys, because its root access is off", "advice", "to use them, set "+
		"MINIO_API_ROOT_ACCESS=on; if this store has had them before, they work until ostor key delete")
}

// noteRootAccess records in the store whether MinIO's root access was off. Later starts need that,
// and do not read MinIO's files.
func noteRootAccess(store string, isOff bool) error {
	if isOff {
		return atomicfile.Replace(noRootFile(store), nil, 0o600)
	}
	if err := os.Remove(noRootFile(store)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// keyFilesFile returns the path of an empty marker file. It exists if the store's first start has
// looked for root keys in the secret files of MinIO's image, so that later starts look there too.
func keyFilesFile(c *daemon.Config) string { return filepath.Join(c.Local, "minio-secrets") }

// noRootFile returns the path of an empty file. It exists if the store is the import of a MinIO
// whose root access was off.
func noRootFile(store string) string { return filepath.Join(store, daemon.ImportDir, "no-root-access") }
