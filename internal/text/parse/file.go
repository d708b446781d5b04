package parse

import (
	"io"
	"os"

	"ostor/internal/fault"
)

// Limit is the largest size of a kind of file. People name wrong files, such as a disk image or
// /dev/zero, and these must not fill the memory.
type Limit struct {
	Bytes int64
	of    string // describes the kind of file, for error messages
}

// The size limits for each kind of file, which docs/reference/configuration.md lists. Each is far
// more than a real file needs.
var (
	BackupKeyLimit    = Limit{64 << 10, "a passphrase or key of backups"}
	SecretLimit       = Limit{1 << 20, "a file with one secret"}
	SettingsLimit     = Limit{1 << 20, "a configuration file"}
	PolicyLimit       = Limit{1 << 20, "a file with a policy"}
	PEMLimit          = Limit{4 << 20, "a file with certificates or their key"}
	ProfilesLimit     = Limit{4 << 20, "a file of the AWS tools"}
	NginxLimit        = Limit{4 << 20, "a configuration of nginx"}
	ScriptLimit       = Limit{4 << 20, "a script"}
	DeclarationsLimit = Limit{16 << 20, "a file to apply"}
	SignOnLimit       = Limit{16 << 20, "a sign-on file"}
	KMSLimit          = Limit{16 << 20, "a file with KMS keys"}
	ExportLimit       = Limit{64 << 20, "an export of MinIO's users"}
	StateLimit        = Limit{64 << 20, "a file in which ostor keeps its state"}
)

// ReadFile is os.ReadFile with a limit, above which it returns fault.TooLarge. The file may be a
// pipe or a device: see Await.
func ReadFile(name string, limit Limit) ([]byte, error) {
	return Await(name, func() ([]byte, error) {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		return limit.read(name, f)
	})
}

// TextFile is like [ReadFile], but passes the content through [Text].
func TextFile(name string, limit Limit) ([]byte, error) {
	b, err := ReadFile(name, limit)
	return Text(b), err
}

// Stdin names the standard input in messages.
const Stdin = "standard input"

// ReadInput is ReadFile for an argument in which "-" stands for stdin.
func ReadInput(name string, stdin io.Reader, limit Limit) ([]byte, error) {
	if name != "-" {
		return ReadFile(name, limit)
	}
	return Await(Stdin, func() ([]byte, error) { return limit.read(Stdin, stdin) })
}

// read returns all bytes of r, or fault.TooLarge if they exceed the limit. name names the input in
// that error.
func (l Limit) read(name string, r io.Reader) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, l.Bytes+1))
	if err != nil {
		return nil, err
	}
	if int64(len(b)) > l.Bytes {
		return nil, fault.New(fault.TooLarge, "%s is larger than %s, the limit for %s; is it the right input?", name,
			FormatSize(l.Bytes), l.of)
	}
	return b, nil
}
