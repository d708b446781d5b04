package serve

import (
	"os"
	"path/filepath"
	"strings"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/internal/cli"
)

// Paths and settings in the container image (internal/tools/image).
const (
	imageDir    = "/data"
	imageLocal  = "/data/local"
	imageListen = "0.0.0.0:9000"
	bitnamiDir  = "/bitnami/minio/data"
)

// inImage reports whether the program runs with the environment of the image.
func inImage() bool {
	return os.Getenv("OSTOR_MOUNT") == imageDir && os.Getenv("OSTOR_LOCAL_DIR") == imageLocal
}

// useDir sets the directory to serve. In the container image, it also puts the host-local directory
// inside of that directory, unless the user has chosen another. The host's id is then on the same
// container volume, so the next container is the same host.
func (s *start) useDir(dir string) {
	// The host-local directory counts as not chosen if it has one of its two defaults in the image:
	// for a plain store, or for a store inside a MinIO drive.
	isUsual := s.config.Local == imageLocal || s.config.Local == filepath.Join(imageDir, cli.DriveStore, "local")
	s.dir = cli.StoreIn(dir)
	if inImage() && isUsual {
		s.config.Local = filepath.Join(s.dir, "local")
	}
}

// followBitnami adapts a container without a command to a compose file that was written for
// Bitnami's image of MinIO. onVolume reports whether a directory is on a volume of the container.
//
// Bitnami's variables may instead be meant for an application that shares the environment. So these
// variables change nothing in a store that was created without them, and never win over a setting
// of ostor.
func (s *start) followBitnami(onVolume func(dir string) bool) {
	c := &s.config
	if s.isNew() {
		s.findBitnamiVolume(onVolume)
	} else if _, err := os.Stat(bitnamiFile(c)); err != nil {
		return
	}

	// Take the root keys from MINIO_ACCESS_KEY and MINIO_SECRET_KEY into a copy of the settings,
	// and keep that copy only if the keys are valid.
	keyed := *c
	// s.minio records which MINIO_* environment variables were used, so that the server can warn of
	// the unused ones. Read the keys through a copy of s.minio, so that the variables with the keys
	// still count as unused if the keys turn out to be invalid.
	variables := s.minio
	variables.TakeOlderKeys(&keyed)
	taken := keyed.RootUser != c.RootUser || keyed.RootUserFile != c.RootUserFile
	config.FindKeyFiles(&keyed)
	if _, err := keyed.RootKey(); taken && err == nil {
		*c = keyed
		s.minio = variables
		s.asBitnami = true
	}
	s.takePort(&c.Listen, imageListen, "API_PORT_NUMBER")
	const usualConsole = ""
	s.takePort(&c.Console, usualConsole, "CONSOLE_PORT_NUMBER")
}

// findBitnamiVolume puts a new store on the volume that a compose file for Bitnami's image has
// mounted. Anywhere else, the store would be lost with the container. MINIO_DATA_DIR counts only if
// it is on a volume, because in many compose files it names a directory of the host.
func (s *start) findBitnamiVolume(onVolume func(dir string) bool) {
	dir := s.minio.Get("DATA_DIR")
	isOnVolume := filepath.IsAbs(dir) && onVolume(dir)
	// Prefer a volume at bitnamiDir to a directory below imageDir. imageDir always looks like a
	// volume, even if nobody has mounted one there.
	prefersBitnamiDir := isOnVolume && strings.HasPrefix(dir, imageDir+"/") && onVolume(bitnamiDir)
	if isOnVolume && !prefersBitnamiDir {
		s.useDir(dir)
		return
	}
	s.minio.Ignore("DATA_DIR")
	if onVolume(bitnamiDir) {
		s.useDir(bitnamiDir)
	}
}

// takePort sets an address to the port in one of Bitnami's variables, if the address still has its
// usual value.
func (s *start) takePort(address *string, usual, variable string) {
	if *address != usual {
		return
	}
	if port := s.minio.Get(variable); port != "" {
		*address = ":" + port
		s.asBitnami = true
	}
}

// bitnamiFile returns the path of an empty file, which exists if the store began with Bitnami's
// variables.
func bitnamiFile(c *daemon.Config) string { return filepath.Join(c.Local, "bitnami") }

// endpointFile returns the path of the file in which a server in a container notes its URL. Health
// checks need it, because they cannot see the server's arguments.
func endpointFile(c *daemon.Config) string { return filepath.Join(c.Run, "endpoint") }
