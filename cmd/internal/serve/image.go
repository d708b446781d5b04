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

// useDir chooses the directory to serve. A container keeps its identity in the same volume, so that
// the next container is the same host.
func (s *start) useDir(dir string) {
	isUsual := s.config.Local == imageLocal || s.config.Local == filepath.Join(imageDir, cli.DriveStore, "local")
	s.dir = cli.StoreIn(dir)
	if inImage() && isUsual {
		s.config.Local = filepath.Join(s.dir, "local")
	}
}

// followBitnami adapts a container without a command to a compose file for Bitnami's image of
// MinIO. The same variables may be meant for an application that shares the environment. So they
// change nothing in a store that began without them, and never beat a setting.
func (s *start) followBitnami(onVolume func(dir string) bool) {
	c := &s.config
	if s.isNew() {
		s.findBitnamiVolume(onVolume)
	} else if _, err := os.Stat(bitnamiFile(c)); err != nil {
		return
	}
	keyed := *c
	variables := s.minio
	variables.TakeOlderKeys(&keyed)
	taken := keyed.RootUser != c.RootUser || keyed.RootUserFile != c.RootUserFile
	config.FindKeyFiles(&keyed)
	if _, err := keyed.RootKey(); taken && err == nil {
		*c, s.minio, s.asBitnami = keyed, variables, true
	}
	s.takePort(&c.Listen, imageListen, "API_PORT_NUMBER")
	s.takePort(&c.Console, "", "CONSOLE_PORT_NUMBER")
}

// findBitnamiVolume keeps the store from lying beside its volume, and ending with the container.
// In many compose files, MINIO_DATA_DIR is a directory of the host.
func (s *start) findBitnamiVolume(onVolume func(dir string) bool) {
	if dir := s.minio.Get("DATA_DIR"); filepath.IsAbs(dir) && onVolume(dir) &&
		(!strings.HasPrefix(dir, imageDir+"/") || !onVolume(bitnamiDir)) { // imageDir is always a volume
		s.useDir(dir)
		return
	}
	s.minio.Ignore("DATA_DIR")
	if onVolume(bitnamiDir) {
		s.useDir(bitnamiDir)
	}
}

// takePort replaces an address that has its usual value.
func (s *start) takePort(address *string, usual, variable string) {
	if *address != usual {
		return
	}
	if port := s.minio.Get(variable); port != "" {
		*address, s.asBitnami = ":"+port, true
	}
}

// bitnamiFile is empty. It exists if the store began with Bitnami's variables.
func bitnamiFile(c *daemon.Config) string { return filepath.Join(c.Local, "bitnami") }

// endpointFile has the URL of the server in a container. Health checks cannot see its arguments.
func endpointFile(c *daemon.Config) string { return filepath.Join(c.Run, "endpoint") }
