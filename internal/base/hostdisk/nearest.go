package hostdisk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// NearestExisting returns path if it exists, and otherwise its nearest ancestor that exists. path
// must be absolute.
func NearestExisting(path string) string {
	for path != "/" {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		path = filepath.Dir(path)
	}
	return path
}
