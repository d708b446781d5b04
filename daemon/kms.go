package daemon

import (
	"errors"
	"os"
	"path/filepath"

	"ostor/gateway/kms"
	"ostor/internal/fault"
	"ostor/internal/ops/keyservice"
	"ostor/internal/text/parse"
)

// RestoredKMSFile is where a restore puts the file of --kms. It is used unless --kms is set.
const RestoredKMSFile = "control/kms.keys"

// KMS returns the URL or the file of the key management service, "" for none.
func (e *Env) KMS() string {
	if e.Config.KMS != "" || e.Path == "" {
		return e.Config.KMS
	}
	restored := filepath.Join(e.Path, RestoredKMSFile)
	if _, err := os.Stat(restored); err != nil {
		return ""
	}
	return restored
}

// ReadKMSFile returns the content of a file with KMS keys, for backups.
func ReadKMSFile(name string) ([]byte, error) {
	b, err := parse.ReadFile(name, parse.KMSLimit)
	// An error that will not go away by itself gets the exit code of wrong settings.
	marked := wrongSettings(fault.Wrap(fault.Invalid, err, ""))
	if wrong, ok := errors.AsType[settingsError](marked); ok {
		return nil, wrong
	}
	return b, err
}

// kms returns the key management service, nil for none.
func (e *Env) kms() (kms.Service, error) {
	name := e.KMS()
	_, inStore := NameBelow(e.Path, name)
	return keyservice.Open(keyservice.Options{Name: name, TokenFile: e.Config.KMSToken, InStore: inStore, Log: e.Log})
}
