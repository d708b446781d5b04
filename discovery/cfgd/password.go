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

// passwordFile has the password of a cluster if no person has chosen it. Each replica keeps a copy.
// That reveals nothing: the log beside it has the key that the password protects.
const passwordFile = "password"

// CreateUnattended is Create with a random password, which [SavedPassword] returns.
func CreateUnattended(dir string, self configuration.Replica) error {
	password := rand.Text()
	return create(dir, self, password, password)
}

// SavedPassword returns the password that the replica in dir keeps, or "" if a person has it.
func SavedPassword(dir string) (string, error) {
	b, err := parse.ReadFile(filepath.Join(dir, passwordFile), parse.StateLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(b)), err
}

// savePassword sets the result of SavedPassword.
func savePassword(dir, password string) error {
	name := filepath.Join(dir, passwordFile)
	if password == "" { // an interrupted attempt may have left one
		return os.RemoveAll(name)
	}
	return atomicfile.Replace(name, []byte(password+"\n"), 0o600)
}
