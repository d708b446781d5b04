package miniodrive

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/secure-io/sio-go"

	"ostor/internal/iam/minioapi/envelope"
)

// readConfig returns the content of a JSON file below SystemDir, and decrypts it if needed. It
// returns nil if there is no such file.
func (d *Drive) readConfig(name string) ([]byte, error) {
	b, err := d.readSystem(name)
	if err != nil || len(b) == 0 || json.Valid(b) {
		return b, err
	}
	b, err = d.decryptConfig(name, b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(d.Dir, SystemDir, name), err)
	}
	return b, nil
}

// decryptConfig opens a file that is encrypted with a key of the KMS, or else with the root keys.
func (d *Drive) decryptConfig(name string, b []byte) ([]byte, error) {
	// A file for the KMS begins with the byte 1 and four bytes with the length of a JSON header,
	// which follows. The variable "end" is where that header ends, or 0 if there is none.
	const headBytes = 5
	var head struct {
		KeyID, Algorithm string
		KMSKey, Nonce    []byte
	}
	end := 0
	if len(b) > headBytes && b[0] == 1 {
		end = headBytes + int(min(binary.LittleEndian.Uint32(b[1:]), uint32(len(b)-headBytes)))
	}
	if end == 0 || json.Unmarshal(b[headBytes:end], &head) != nil {
		// The file has no header for the KMS. So try the current root keys, and then the root keys
		// from before a rotation.
		plain, err := envelope.Open(d.options.AccessKey+":"+d.options.SecretKey, b)
		if err != nil && d.options.OldSecretKey != "" {
			plain, err = envelope.Open(d.options.OldAccessKey+":"+d.options.OldSecretKey, b)
		}
		if err != nil {
			return nil, unsupported("it is damaged, or encrypted with other root keys: set MINIO_ROOT_USER and " +
				"MINIO_ROOT_PASSWORD to those of MinIO")
		}
		return plain, nil
	}

	// The header has the encrypted data key, which is bound to the file's name.
	key, err := d.kms.open(head.KeyID, head.KMSKey, map[string]string{SystemDir: path.Join(SystemDir, name)})
	if err != nil {
		return nil, err
	}
	stream, err := sio.Algorithm(head.Algorithm).Stream(key)
	if err != nil || len(head.Nonce) != stream.NonceSize() {
		return nil, unsupported("it is encrypted with %.40q, which this ostor does not know", head.Algorithm)
	}
	plain, err := io.ReadAll(stream.DecryptReader(bytes.NewReader(b[end:]), head.Nonce, nil))
	if err != nil {
		return nil, damaged("%v", err)
	}
	return plain, nil
}

const configFile = "config/config.json"

// Config is the content of config.json: settings, and sections that are a Config again.
type Config map[string]any

// Config returns the configuration of the server, or nil if the drive has none.
func (d *Drive) Config() (Config, error) {
	b, err := d.readConfig(configFile)
	if err != nil || len(b) == 0 {
		return nil, err
	}
	c, err := ParseConfig(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(d.Dir, SystemDir, configFile), err)
	}
	return c, nil
}

// ParseConfig reads a config.json that is not encrypted. Until 2018 that file was not on the drive.
func ParseConfig(b []byte) (Config, error) {
	var c Config
	if json.Unmarshal(b, &c) != nil { // drop the error, which may quote a secret
		return nil, damaged("it is not the JSON of MinIO")
	}
	return c, nil
}

// section returns a subsection, or nil if there is none with this name. Since 2019, the innermost
// sections are stored as lists of key-value pairs.
func (c Config) section(name string) Config {
	// The value is either a map or a list of pairs, so at most one of these two assertions
	// succeeds.
	section, _ := c[name].(map[string]any)
	pairs, _ := c[name].([]any)
	for _, item := range pairs {
		pair, _ := item.(map[string]any)
		if key, ok := pair["key"].(string); ok {
			if section == nil {
				section = Config{}
			}
			section[key] = pair["value"]
		}
	}
	return section
}

// text returns the value of a setting as a string, or "" if it is not set.
func (c Config) text(name string) string {
	if c[name] == nil {
		return ""
	}
	return fmt.Sprint(c[name])
}

// RootKeys returns the root keys that an old release has stored, or empty strings. MinIO uses the
// stored keys unless its environment has others.
func (c Config) RootKeys() (accessKey, secretKey string) {
	// "_" is MinIO's name for the default subsection. Older releases use other names.
	keys := c.section("credentials").section("_")
	older := c.section("credential")
	return cmp.Or(keys.text("access_key"), older.text("accessKey")),
		cmp.Or(keys.text("secret_key"), older.text("secretKey"))
}

// RootKeys is [Config.RootKeys] for the configuration on the drive.
func (d *Drive) RootKeys() (accessKey, secretKey string, err error) {
	if d.Format != FS {
		return "", "", nil
	}
	c, err := d.Config()
	accessKey, secretKey = c.RootKeys()
	return accessKey, secretKey, err
}

// RootAccess returns MinIO's setting api root_access, or "" if it is not set.
func (c Config) RootAccess() string { return c.section("api").section("_").text("root_access") }

// UploadExpiry returns MinIO's setting api stale_uploads_expiry, or "" if it is not set.
func (c Config) UploadExpiry() string {
	return c.section("api").section("_").text("stale_uploads_expiry")
}

// IsNumbered reports whether c has the layout that MinIO wrote until 2019, with a version number.
func (c Config) IsNumbered() bool { return c.text("version") != "" }

// configLeftovers names the files and settings in MinIO's config directory that an import does not
// bring over. Drive.Users does the same for config/iam.
func (d *Drive) configLeftovers() ([]Leftover, error) {
	var all []Leftover
	c, err := d.Config()
	if IsUnreadable(err) {
		all = append(all, Leftover{path.Join(SystemDir, configFile),
			"its settings are unknown, also whether it turns root access off: " + err.Error()})
	} else if err != nil {
		return nil, err
	}
	if d.options.NoRootAccess {
		all = append(all, Leftover{"root user", "MinIO's root access is off, so its root keys are not imported"})
	} else if cmp.Or(c.RootAccess(), "on") != "on" {
		all = append(all, Leftover{"MinIO's settings api", "root_access is not imported, so the root keys work"})
	}
	all = append(all, c.leftovers("")...)

	// Report the other files in the directory.
	err = fs.WalkDir(os.DirFS(filepath.Join(d.Dir, SystemDir)), "config", func(name string, e fs.DirEntry,
		err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil && !IsUnreadable(classify(err)):
			return err
		case err != nil:
			all = append(all, Leftover{path.Join(SystemDir, name), classify(err).Error()})
		// These names are no leftovers. The directory config/history has only former settings.
		case name == configFile, name == "config/iam", name == "config/history":
		case e.IsDir() && !exists(filepath.Join(d.Dir, SystemDir, name, metaFile)):
			// This is an ordinary directory, and not one that stores a file in the format XL. So
			// descend into it.
			return nil
		default:
			all = append(all, Leftover{path.Join(SystemDir, name),
				cmp.Or(configFiles[name], "this ostor does not know this file")})
		}
		// Any directory that reaches this point has been reported or is ignored, so do not descend
		// into it.
		if e != nil && e.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	return all, err
}

// configFiles are the other files that MinIO is known to write below config.
var configFiles = map[string]string{
	"config/tier-config.bin":             "MinIO's tiers are not imported",
	"config/site-replication/state.json": "site replication is not imported, so the other sites get no changes",
}

// idleSettings matches the sections and settings that need no report. They only tune MinIO's
// internals, or they are imported, like the root user's settings and the expiry of uploads.
var idleSettings = regexp.MustCompile(`^(version|credentials?|batch|cache|crawler|drive|heal|ilm|scanner|` +
	`storage_?class|logger:console|browser:csp_policy|` +
	`api:(\w+_(workers|deadline|interval|quorum|priority|life)|\w*odirect|root_access|stale_uploads_expiry))$`)

// defaultSettings lists MinIO's default values as name=value, except for those in emptyValues.
var defaultSettings = strings.Fields(`browser=on cors_allow_origin=*
	object_max_versions=9223372036854775807 referrer_policy=strict-origin-when-cross-origin coredns_path=/skydns
	sts_expiry=1h claim_name=policy auth_type=approle format=namespace sasl_mechanism=plain max_open_connections=2
	queue_size=100000 batch_size=1 retry_interval=3s http_timeout=5s extensions=.txt,.log,.csv,.json,.tar,.xml,.bin
	mime_types=text/*,application/json,application/xml,binary/octet-stream`)

var emptyValues = []string{"", "off", "false", "0", "0s", "[]"}

// leftovers names the settings of c and its subsections that differ from MinIO's defaults. section
// is the path of c, such as "logger:http", or "" for the top. leftovers omits the values, which may
// be secret, and ignores a section that is turned off.
func (c Config) leftovers(section string) (all []Leftover) {
	// Ignore a section that is turned off. The name and the value of that switch depend on MinIO's
	// release.
	if on := c.text("enable") + c.text("enabled") + c.text("state"); on == "off" || on == "false" {
		return nil
	}
	var changed []string
	for _, name := range slices.Sorted(maps.Keys(c)) {
		// The variable "full" is the path of the setting or subsection, such as "api:root_access".
		// It has no leading colon, and omits "_", which is MinIO's name for the default subsection.
		full := strings.TrimSuffix(strings.TrimPrefix(section+":"+name, ":"), ":_")
		value := c.text(name)
		switch inner := c.section(name); {
		// These settings need no report: they are imported, or only tune MinIO's internals.
		case idleSettings.MatchString(full):
		case inner != nil:
			all = append(all, inner.leftovers(full)...)
		case !slices.Contains(emptyValues, value) && !slices.Contains(defaultSettings, name+"="+value):
			changed = append(changed, name)
		}
	}
	if len(changed) > 0 {
		all = append(all, Leftover{"MinIO's settings " + cmp.Or(section, "of the server"),
			"these are not imported: " + strings.Join(changed, ", ")})
	}
	return all
}
