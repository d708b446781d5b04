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
	s.minio.TakeOlderKeys(c)
	// Secrets with these names may be an application's. They change no store that began without
	// looking at them.
	_, err := os.Stat(keyFilesFile(c))
	s.keyFiles = inImage() && !s.ownKeys && (isNew || err == nil)
	if s.keyFiles {
		s.minio.TakeKeyFiles(c)
	}
	// Not on a host, where server may be a slip of the finger, and never for a store that has keys.
	if !inImage() || !isNew || c.RootUser+c.RootUserFile+c.RootPassword+c.RootPasswordFile != "" ||
		s.minio.MayChooseKeys() {
		return nil
	}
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

// keysAtHome returns the root keys in the first of some files that exists. Until 2018, MinIO kept
// its configuration there.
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
		return accessKey, secretKey, fault.Wrap(fault.Invalid, err, "set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD, "+
			"because %s may have MinIO's keys", file)
	}
	return "", "", nil
}

// completeKeys adds what the configuration on a drive says about MinIO's root user. An import also
// takes the keys in it, unless the environment has others.
func (s *start) completeKeys(dir string, o *miniodrive.Options, isImport bool) error {
	o.OldAccessKey = cmp.Or(s.minio.Get("ROOT_USER_OLD"), s.minio.Get("ACCESS_KEY_OLD"))
	o.OldSecretKey = cmp.Or(s.minio.Get("ROOT_PASSWORD_OLD"), s.minio.Get("SECRET_KEY_OLD"))
	d, err := miniodrive.Open(dir, *o)
	if err != nil {
		return err
	}
	stored, err := d.Config()
	switch {
	case err == nil, !isImport:
	case s.defaultKeys, o.AccessKey == "" && d.Format == miniodrive.FS:
		return fmt.Errorf("without MINIO_ROOT_USER, look for the root keys in %w", err)
	case !miniodrive.IsUnreadable(err): // else the report names the file
		return err
	}
	access, secret := stored.RootKeys()
	if access == "" && stored != nil { // such a release does not look in its home
		access = driveimport.DefaultKey
		secret = driveimport.DefaultKey
	}
	isDefault := access == driveimport.DefaultKey && secret == driveimport.DefaultKey
	if isImport && access != "" && (s.defaultKeys || o.AccessKey == "" && !isDefault) {
		s.config.RootUser = access
		s.config.RootPassword = secret
		o.AccessKey = access
		o.SecretKey = secret
	}
	o.NoRootAccess = s.refusesRoot(stored.RootAccess())
	if o.NoRootAccess && !s.ownKeys {
		// An access key with its secret key would be imported. These keys only decrypt.
		o.OldAccessKey = o.AccessKey
		o.OldSecretKey = o.SecretKey
		o.SecretKey = ""
	}
	return nil
}

// refusesRoot reports whether MinIO would refuse its root keys. It does for each word but one.
func (s *start) refusesRoot(stored string) bool {
	return cmp.Or(s.minio.Get("API_ROOT_ACCESS"), stored, "on") != "on"
}

// obeyRootAccess withholds the keys of MinIO's root user from the first user, if MinIO would refuse
// them. A new store then generates keys.
func (s *start) obeyRootAccess(log *slog.Logger) {
	c := &s.config
	stored := ""
	if _, err := os.Stat(noRootFile(cli.StoreIn(s.dir))); err == nil {
		stored = "off"
	}
	if s.ownKeys || !s.asMinIO && stored == "" || !s.refusesRoot(stored) {
		return
	}
	c.RootUser = ""
	c.RootUserFile = ""
	c.RootPassword = ""
	c.RootPasswordFile = ""
	log.Warn("ignoring MinIO's root keys, because its root access is off", "advice", "to use them, set "+
		"MINIO_API_ROOT_ACCESS=on; if this store has had them before, they work until ostor key delete")
}

// noteRootAccess keeps the root access of MinIO for later starts, which do not read its drive.
func noteRootAccess(store string, isOff bool) error {
	if isOff {
		return atomicfile.Replace(noRootFile(store), nil, 0o600)
	}
	if err := os.Remove(noRootFile(store)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// keyFilesFile is empty. It exists if the store began by looking for the secrets of MinIO's image.
func keyFilesFile(c *daemon.Config) string { return filepath.Join(c.Local, "minio-secrets") }

// noRootFile is empty. It exists if the store is the import of a MinIO whose root access was off.
func noRootFile(store string) string { return filepath.Join(store, daemon.ImportDir, "no-root-access") }
