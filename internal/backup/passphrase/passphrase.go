// Package passphrase reads the passphrase or key of a repository from the settings. It tolerates
// the ways in which people really save and type one, and detects common mistakes. It runs no
// goroutines.
package passphrase

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"ostor/daemon"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/base/stall"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// Key is the passphrase of a repository. A key can have a flaw, which means that it is probably not
// what its user thinks: it may be a public key, for example. A key with a flaw still opens the
// backups that were made with it, but it is refused for a new repository.
type Key struct {
	passphrase string // "" = no encryption
	// others lists other passphrases that the user may have meant. If the field "unclear" is set,
	// the first of them is the literal text.
	others  []string
	flaw    string // says where the key comes from and what is wrong with it; "" = no flaw
	remedy  string // advises the user how to give the key for a new repository
	unclear bool   // the only flaw is that programs parse the setting's line in different ways
}

// ErrSetting marks (with fault.Tag) the error about a backup-key-file that cannot be used.
var ErrSetting = errors.New("the setting of the passphrase is wrong")

// Of returns the key that the settings give. The key is empty if they give none.
func Of(c daemon.Config) (none Key, err error) {
	b := []byte(c.BackupPassphrase)
	source := "OSTOR_BACKUP_PASSPHRASE"
	value, set := os.LookupEnv(source)
	// A variable that is set but empty does not mean "no encryption". It is refused below.
	variableIsEmpty := set && value == ""

	// Find the key's bytes, and the name of their source for messages.
	switch {
	case c.BackupKeyFile == "" && len(b) == 0 && !variableIsEmpty:
		// No key is set, so the backups are not encrypted.
		return examine(nil, source, c), nil
	case c.BackupKeyFile != "" && len(b) > 0:
		err := fault.New(fault.Invalid, "both backup-key-file and backup-passphrase are set: remove one")
		return none, fault.Tag(err, ErrSetting)
	case c.BackupKeyFile == "" && !set:
		// The passphrase comes from the setting, and not from the environment variable.
		source = "backup-passphrase"
	case c.BackupKeyFile != "":
		b, err = parse.ReadFile(c.BackupKeyFile, parse.BackupKeyLimit)
		source = c.BackupKeyFile
		if err != nil {
			return none, fault.Tag(fault.Wrap(fault.Invalid, err, "--backup-key-file"), ErrSetting)
		}
	}
	passphrase := passphraseIn(b)
	if int64(len(b)) > parse.BackupKeyLimit.Bytes {
		return none, fault.New(fault.Invalid, "%s is larger than 64 KiB, so it is no passphrase or key", source)
	}
	// Refuse an empty passphrase, so that a script whose secret is missing does not write
	// unencrypted backups.
	if passphrase == "" {
		return none, fault.New(fault.Invalid, "%s is empty: give it the passphrase, or leave it out", source)
	}
	return examine(b, source, c), nil
}

// OfServer is like [Of], but for a server, which must not wait for a file system that hangs. It
// returns stall.ErrNoAnswer if the read of the key file hangs.
func OfServer(c daemon.Config) (Key, error) {
	return stall.Call(cmp.Or(c.BackupKeyFile, "backup-passphrase"), func() (Key, error) { return Of(c) })
}

// passphraseIn extracts the passphrase from the bytes of a file or a setting. It normalises them,
// so that the result does not depend on the editor or keyboard that wrote the text. The result must
// never change, because it is part of the format (internal/backup/repository/FORMAT.md).
func passphraseIn(b []byte) string {
	text := parse.Secret(b)
	// A binary key is used as its hex digits.
	if !utf8.ValidString(text) {
		return hex.EncodeToString(b)
	}
	var lines []string
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\r' || r == '\n' }) {
		line = parse.Trim(line)
		if strings.HasPrefix(line, "AGE-SECRET-KEY-") {
			return line // the other lines are comments that age-keygen has written
		}
		if line != "" {
			lines = append(lines, line)
		}
	}
	return norm.NFC.String(strings.Join(lines, "\n"))
}

// Typed returns the key that a user has typed.
func Typed(text string) Key { return examine([]byte(text), "the passphrase", daemon.Config{}) }

// examine returns the key in b, with its flaw if it has one. b is the content of a file, a variable
// or a setting, and source names it in messages.
func examine(b []byte, source string, c daemon.Config) Key {
	k := Key{passphrase: passphraseIn(b)}

	// The passphrase comes from a line in a file of settings, and programs interpret that line in
	// different ways. Keep each interpretation, because any of them may have been used for the
	// repository.
	if u := c.UnclearPassphrase; u != nil && c.BackupKeyFile == "" {
		for _, text := range u.Readings {
			k.others = append(k.others, passphraseIn([]byte(parse.Trim(text))))
		}
		k.flaw = u.Where + " is unclear: programs differ about #, $, \\, &, ~ and quotes in such a line"
		k.remedy = "put the passphrase in single quotes and nothing after them, or use backup-key-file"
		// k.others[0] is the literal text. It is empty if the file has a value such as null, which
		// may be meant as "no passphrase".
		if k.others[0] == "" {
			k.remedy += "; for no encryption, remove the line"
		}
		k.unclear = true
		return k
	}

	// Look for the common mistakes. identities are the secret keys of the tool age in the text.
	text := string(parse.Text(b))
	identities := slices.DeleteFunc(strings.Fields(text), func(word string) bool {
		return !strings.HasPrefix(word, "AGE-SECRET-KEY-")
	})
	identities = slices.Compact(identities)
	k.remedy = "use a passphrase, random bytes, or a file with one secret key from age-keygen"
	switch {
	case len(identities) > 1:
		k.flaw = "has several keys, but only one counts"
		k.others = identities
	case strings.HasPrefix(k.passphrase, "AGE-SECRET-KEY-"): // a single secret key of age has no flaw
	case lockedKey.MatchString(text):
		k.flaw = "is an encrypted key or the key of a plugin, which ostor cannot unlock, so its bytes alone open " +
			"the backups"
	case publicKey.MatchString(text) && !privateKey.MatchString(text), isBinaryPublicKey(b):
		k.flaw = "is a public key or a certificate, and everybody who has it can read the backups"
	case parse.Unexpanded(k.passphrase):
		k.flaw = "is the name of a variable or a command, which nothing has replaced by the passphrase"
	case c.BackupKeyFile != "" && assignment.MatchString(k.passphrase):
		k.flaw = "has a line NAME=value, and the name counts as a part of the passphrase"
		k.remedy = "write only the passphrase into the file"
	case c.BackupKeyFile == "" && isFileName(k.passphrase):
		k.flaw = "is the name of a file, and that name counts as the passphrase"
		k.remedy = "use backup-key-file"
	}
	if k.flaw != "" {
		k.flaw = source + " " + k.flaw
	}
	return k
}

var (
	lockedKey = regexp.MustCompile(`^age-encryption\.org/|AGE-PLUGIN-|Proc-Type: 4,ENCRYPTED|` +
		`BEGIN (AGE ENCRYPTED FILE|ENCRYPTED PRIVATE KEY|PGP MESSAGE)|` +
		`b3BlbnNzaC1rZXktdjEAAAAACmFlcz`) // a key of OpenSSH whose cipher is AES
	publicKey = regexp.MustCompile(`(?i:\bage1[a-z0-9.+_-]{40,})|\b(ssh|ecdsa|sk)-\S+\s+AAAA|"kty"\s*:|` +
		`BEGIN [A-Z0-9 ]*(PUBLIC KEY|CERTIFICATE|PKCS7)|untrusted comment: .*public key`)
	privateKey = regexp.MustCompile(`PRIVATE KEY|AGE-SECRET-KEY-|"[dk]"\s*:`)
	assignment = regexp.MustCompile(`(?m)^(export\s+)?([A-Z][A-Z0-9]*(_[A-Z0-9]+)+=|` +
		`(?i:([\w-]+[-_])?(pass|passphrase|password|key|secret))\s*(=|:\s))\s*[^=\s]`)
)

// isBinaryPublicKey reports whether b is a public key or a certificate in DER, or the output of gpg
// --export.
func isBinaryPublicKey(b []byte) bool {
	// Each of these errors is nil if b has that format.
	_, notKey := x509.ParsePKIXPublicKey(b)
	_, notRSA := x509.ParsePKCS1PublicKey(b)
	_, notCertificate := x509.ParseCertificate(b)
	if notKey == nil || notRSA == nil || notCertificate == nil {
		return true
	}

	// gpg writes a key packet and then a user id packet. The first byte of a packet gives its type
	// and the encoding of its length. Find the start and the size of the key packet's body.
	var start, size int
	switch {
	case len(b) < 100:
		// No export of gpg is this short.
		return false
	case b[0] == 0x99: // the old format, with a length of 2 bytes
		start = 3
		size = int(b[1])<<8 | int(b[2])
	case b[0] == 0xc6 && b[1] >= 192: // the new format, with a length of 2 bytes
		start = 3
		size = int(b[1]-192)<<8 + int(b[2]) + 192
	case b[0] == 0x98, b[0] == 0xc6: // either format, with a length of 1 byte
		start = 2
		size = int(b[1])
	default:
		return false
	}
	// The body must begin with the key's version, and a user id packet must follow the body.
	const keyVersion, oldUserIDTag, newUserIDTag = 4, 0xb4, 0xcd
	end := start + size
	if b[start] != keyVersion || end >= len(b) {
		return false
	}
	return b[end] == oldUserIDTag || b[end] == newUserIDTag
}

// isFileName reports whether text is the absolute path of an existing regular file.
func isFileName(text string) bool {
	info, err := os.Stat(text)
	return filepath.IsAbs(text) && err == nil && info.Mode().IsRegular()
}

// Opener is repository.Open or repository.OpenSparse.
type Opener func(context.Context, backend.Backend, string) (*repository.Repository, error)

// Open opens the repository in the backend p with the given Opener. A key with a flaw can stand for
// several passphrases. Open tries each, and returns the first that fits. If none fits, it returns
// the error of the first.
func (k Key) Open(ctx context.Context, p backend.Backend, open Opener, warn func(string)) (
	a *repository.Repository, passphrase string, err error) {
	readings := append(slices.Clone(k.others), k.passphrase)
	for i, text := range readings {
		// Skip a passphrase that was already tried.
		if slices.Contains(readings[:i], text) {
			continue
		}
		var failure error
		a, failure = open(ctx, p, text)
		if failure == nil {
			k.warn(p, text, warn)
			return a, text, nil
		}
		// Try the next passphrase only if this one was refused.
		if !errors.Is(failure, fault.Denied) && !errors.Is(failure, repository.ErrEncrypted) {
			return nil, "", failure
		}
		// Keep the first refusal in err, which is returned if no passphrase fits.
		if err == nil {
			err = failure
		}
	}
	// If the first backup read the passphrase from a file of settings, these characters may have
	// been interpreted there. So give a hint.
	if errors.Is(err, repository.ErrWrongPassphrase) && strings.ContainsAny(k.passphrase, `#$\`) {
		err = fmt.Errorf("%w; if the first backup had its passphrase from a file of settings, that may have cut it "+
			`at # or $NAME, and systemd drops each \: give that file with --config, or try the shorter text`, err)
	}
	return nil, "", err
}

// warn warns the user if the key has a flaw, and says what to do about the backups in p. The
// parameter "reading" is the passphrase that has opened these backups.
func (k Key) warn(p backend.Backend, reading string, warn func(string)) {
	const again = "Keep it to restore them, and begin a new repository"
	switch {
	// Say nothing if the key has no flaw. Also say nothing if programs could read its line in
	// different ways, but the literal text has opened the backups.
	case k.flaw == "", k.unclear && reading == k.others[0]:
	case reading == "":
		warn(escape.Sprintf("the backups in %s are NOT encrypted, because %s. Begin a new repository: %s",
			p, k.flaw, k.remedy))
	case k.unclear:
		warn(escape.Sprintf("the passphrase of the backups in %s is cut or changed, because %s. The line as "+
			"it stands opens them with --config, but its whole text does not. %s: %s", p, k.flaw, again, k.remedy))
	default:
		warn(escape.Sprintf("the backups in %s were made with an unfit key: %s. %s: %s", p, k.flaw, again,
			k.remedy))
	}
}

// ForBackup returns the passphrase that a backup uses for an existing repository, or to create a
// new one.
func (k Key) ForBackup(ctx context.Context, p backend.Backend, c daemon.Config,
	warn func(string)) (string, error) {
	if k.flaw == "" {
		return k.passphrase, nil
	}

	// A key with a flaw may be used for an existing repository that it opens, but not to create a
	// new one.
	_, passphrase, err := k.Open(ctx, p, repository.OpenSparse, warn)
	if !errors.Is(err, repository.ErrNone) {
		return passphrase, err
	}
	if dir, isDir := p.(backend.Dir); isDir {
		// The directory may only look new because its file system is not mounted.
		if err := daemon.CheckBackupDir(c, string(dir)); err != nil {
			return "", err
		}
	}
	return "", k.Refusal()
}

// IsSet reports whether there is a passphrase.
func (k Key) IsSet() bool { return k.passphrase != "" || len(k.others) > 0 }

// Refusal returns the reason why the key must not encrypt a new repository, or nil if it may.
func (k Key) Refusal() error {
	if k.flaw == "" {
		return nil
	}
	return cli.Usage(fault.New(fault.Invalid, "refusing this passphrase for a new repository: %s; %s", k.flaw,
		k.remedy))
}
