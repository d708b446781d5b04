package cfgd

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"ostor/discovery/configuration"
	"ostor/internal/base/atomicfile"
	"ostor/internal/text/parse"
)

// passwordFile has the password of a cluster if that was generated, and not chosen by a person.
// Each replica keeps a copy. That adds no risk, because the log beside it contains the key that the
// password protects.
const passwordFile = "password"

// CreateUnattended is Create with a random password, which [SavedPassword] returns.
func CreateUnattended(dir string, self configuration.Replica) error {
	password := rand.Text()
	return create(dir, self, password, password)
}

// SavedPassword returns the password that the replica in dir keeps. It returns "" if a person has
// chosen the password.
func SavedPassword(dir string) (string, error) {
	b, err := parse.ReadFile(filepath.Join(dir, passwordFile), parse.StateLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(b)), err
}

// savePassword stores the password that SavedPassword returns for dir. The password "" removes the
// file.
func savePassword(dir, password string) error {
	name := filepath.Join(dir, passwordFile)
	if password == "" { // an interrupted attempt may have left a file
		return os.RemoveAll(name)
	}
	return atomicfile.Replace(name, []byte(password+"\n"), 0o600)
}
