package passphrase

import (
	"crypto/ed25519"
	"crypto/x509"
	"strings"
	"testing"

	"ostor/daemon"
)

const ageRecipient = "age1k0y4hfla44s3j9ygtjragw5rmqcmsqckantzrms3ufsnr9dn234qhw3zdt"

// TestPassphraseAsPeopleSaveIt checks that a passphrase does not depend on byte order marks, line
// ends, UTF-16 or the form of accents, and that binary keys become hex digits.
func TestPassphraseAsPeopleSaveIt(t *testing.T) {
	t.Parallel()
	for saved, want := range map[string]string{
		"é b":                                  "é b",
		"\xef\xbb\xbfé b \r\n\r\n":             "é b",
		"e\u0301 b\n":                          "é b",
		"\xff\xfe\xe9\x00 \x00b\x00\n\x00":     "é b",
		"# no comment\r\nsecond line\r\n":      "# no comment\nsecond line",
		"# created: today\nAGE-SECRET-KEY-1\n": "AGE-SECRET-KEY-1",
		" \x80\x81\xfe\n":                      "208081fe0a",
		" \n":                                  "",
	} {
		if got := passphraseIn([]byte(saved)); got != want {
			t.Errorf("%q is %q, want %q", saved, got, want)
		}
	}
}

// TestFlawsOfKeyFiles checks which contents of a key file count as a mistake. Each case has the
// content, and a part of the expected message or "" for none.
func TestFlawsOfKeyFiles(t *testing.T) {
	t.Parallel()
	der, err := x509.MarshalPKIXPublicKey(ed25519.PublicKey(make([]byte, ed25519.PublicKeySize)))
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range [][2]string{
		{"four words are enough\n", ""},
		{"monkey=banana", ""},
		{"0vGJ3l9mXq2H8nS1dK4pZ7tY6wB5cR0eF9aU3iO2key=\n", ""},
		{"# public key: " + ageRecipient + "\r\nAGE-SECRET-KEY-1A\r\n", ""},
		{"-----BEGIN CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\n", ""},
		{ageRecipient, "public"},
		{"Public key: " + ageRecipient + "\n", "public"},
		{"\ufeff# ours\r\n" + ageRecipient + "\r\n" + ageRecipient, "public"},
		// A public key of age in UTF-16, with a byte order mark.
		{"\xff\xfe" + strings.Join(strings.Split(ageRecipient, ""), "\x00") + "\x00", "public"},
		{"age1pq1" + strings.Repeat("q", 1900), "public"},
		{"age1yubikey1" + strings.Repeat("q", 59), "public"},
		{"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5 j\xf6rg@host", "public"},
		{"ecdsa-sha2-nistp256 AAAAE2VjZHNh", "public"},
		{"---- BEGIN SSH2 PUBLIC KEY ----\n", "public"},
		{"-----BEGIN RSA PUBLIC KEY-----\n", "public"},
		{"-----BEGIN CERTIFICATE-----\n", "public"},
		{"-----BEGIN PGP PUBLIC KEY BLOCK-----\n", "public"},
		// A binary key from gpg --export: a key packet of 0x33 bytes in version 4, followed by a
		// user id packet.
		{"\x98\x33\x04" + strings.Repeat("k", 0x32) + "\xb4" + strings.Repeat("u", 100), "public"},
		{string(der), "public"},
		{"AGE-SECRET-KEY-1A\nAGE-SECRET-KEY-1B\n", "several"},
		{"age-encryption.org/v1\n-> scrypt \xff", "cannot unlock"},
		{"-----BEGIN AGE ENCRYPTED FILE-----\n", "cannot unlock"},
		{"AGE-PLUGIN-YUBIKEY-1QQ", "cannot unlock"},
		{"# ours\nexport OSTOR_BACKUP_PASSPHRASE='a b'\n", "NAME=value"},
		{"backup-passphrase: a b", "NAME=value"},
		{"${PASSPHRASE}", "nothing has replaced"},
	} {
		content, wantFlaw := tc[0], tc[1]
		k := examine([]byte(content), "the file", daemon.Config{BackupKeyFile: "the file"})
		unexpectedFlaw := wantFlaw == "" && k.flaw != ""
		if unexpectedFlaw || !strings.Contains(k.flaw, wantFlaw) {
			t.Errorf("%.80q has the flaw %q, want %q", content, k.flaw, wantFlaw)
		}
	}
}
