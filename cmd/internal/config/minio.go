package config

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/fault"
	"ostor/internal/settings"
	"ostor/internal/text/parse"
)

const minioPrefix = "MINIO_"

// fromMinIO are the settings that can also be set by a variable with MinIO's prefix.
var fromMinIO = []string{"root-user", "root-user-file", "root-password", "root-password-file", "default-buckets"}

// secretsDir is where MinIO's image looks for the files of keys, and where Compose puts secrets.
var secretsDir = "/run/secrets"

// usualFiles are the values that MinIO's images give to the variables MINIO_*_FILE.
var usualFiles = map[string]string{"CONFIG_ENV": "config.env",
	"ROOT_USER": "access_key", "ACCESS_KEY": "access_key", "ROOT_PASSWORD": "secret_key", "SECRET_KEY": "secret_key",
	"KMS_SECRET_KEY": "kms_master_key", "KMS_MASTER_KEY": "kms_master_key", "SSE_MASTER_KEY": "sse_master_key"}

// MinIOVariables reads the variables of MinIO that are not just another name of a setting. It
// remembers which variables were read, so that it can warn of all others.
type MinIOVariables struct {
	used     []string // the variables that have an effect, without the prefix
	fromFile []string // the variables that ReadFile has set
	// UsualFileError says why ReadFile could not read the default file config.env, if no variable
	// has named it. ReadFile does not fail then, because a store that has served before must still
	// start.
	UsualFileError error
}

// Get returns the value of MINIO_name.
func (m *MinIOVariables) Get(name string) string {
	m.used = append(m.used, name)
	return parse.Line(os.Getenv(minioPrefix + name))
}

// ReadFile copies MinIO's variables from the file MINIO_CONFIG_ENV_FILE into the environment. As in
// MinIO, the file wins over the environment, and a dollar sign has no special meaning. inImage is
// true if ostor runs in its container image.
func (m *MinIOVariables) ReadFile(inImage bool) error {
	// MinIO's image sets the variables MINIO_*_FILE to names of files that need not exist, and
	// people copy these variables. Unset each one whose file is missing.
	for name, usual := range usualFiles {
		variable := minioPrefix + name + "_FILE"
		if inImage && os.Getenv(variable) == usual && findFile(name) == "" {
			if err := os.Unsetenv(variable); err != nil {
				return err
			}
		}
	}

	// If no variable names a file, read the default file, but only in the container image.
	file := m.Get("CONFIG_ENV_FILE")
	if file == "" {
		file = findFile("CONFIG_ENV")
		if inImage && file != "" {
			m.UsualFileError = m.readFile(file)
		}
		return nil
	}
	// In the container image, look for the file where MinIO's image would find it.
	if inImage {
		file = cmp.Or(findFile("CONFIG_ENV"), file)
	}
	err := m.readFile(file)
	// A missing file is no error, because MinIO starts without it too.
	if errors.Is(err, fs.ErrNotExist) {
		m.Ignore("CONFIG_ENV_FILE")
		return nil
	}
	return err
}

// readFile sets MinIO's variables from a file. It sets none if a line is malformed.
func (m *MinIOVariables) readFile(file string) error {
	text, err := parse.TextFile(file, parse.SettingsLimit)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "MINIO_CONFIG_ENV_FILE")
	}

	// Parse all lines, and keep the variables with MinIO's prefix.
	values := map[string]string{}
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, value, ok := strings.Cut(strings.TrimPrefix(line, "export"), "=")
		if !ok {
			return fault.New(fault.Invalid, "line %d of %s is not NAME=VALUE", i+1, file)
		}
		if name, ok := strings.CutPrefix(strings.TrimSpace(name), minioPrefix); ok {
			values[name] = unquote(value)
		}
	}

	// Copy the variables into the environment.
	for name, value := range values {
		m.fromFile = append(m.fromFile, name)
		err := os.Setenv(minioPrefix+name, value)
		// A root user or password in this file wins over a MINIO_ROOT_*_FILE from the environment.
		if err == nil && strings.HasPrefix(name, "ROOT_") && value != "" && values[name+"_FILE"] == "" {
			err = os.Unsetenv(minioPrefix + name + "_FILE")
		}
		if err != nil {
			return fault.Wrap(fault.Invalid, err, "MINIO_%s in %s", name, file)
		}
	}
	return nil
}

// unquote removes one pair of matching single or double quotes around a value.
func unquote(value string) string {
	n := len(value)
	if n < 2 || value[0] != value[n-1] {
		return value
	}
	if value[0] != '"' && value[0] != '\'' {
		return value
	}
	return value[1 : n-1]
}

// findFile returns the file that MinIO's image would read for MINIO_name_FILE, or "". It also tries
// a relative name below /, which is the working directory in MinIO's image, but not in our usual
// image.
func findFile(name string) string {
	file := cmp.Or(parse.Line(os.Getenv(minioPrefix+name+"_FILE")), usualFiles[name])
	paths := []string{filepath.Join(secretsDir, file), file, filepath.Join("/", file)}
	// The file of variables is not searched in secretsDir.
	if name == "CONFIG_ENV" {
		paths = paths[1:]
	}
	if at := slices.IndexFunc(paths, exists); at >= 0 {
		return paths[at]
	}
	return ""
}

// KMSKey returns the keys with which MinIO may have encrypted its data, one key on each line. It
// collects them from the variables and files that the releases of MinIO have used. An unreadable
// file is an error only if no key is found at all.
func (m *MinIOVariables) KMSKey(inImage bool) (string, error) {
	var keys []string
	var failed error
	for _, name := range []string{"KMS_SECRET_KEY", "KMS_MASTER_KEY", "SSE_MASTER_KEY"} {
		if key := m.Get(name); key != "" {
			keys = append(keys, key)
		}
		// Choose the key's file. In the image, search as MinIO's image does. Elsewhere, take the
		// file that the variable names, or else the one with the usual name.
		file := findSecret(m.Get(name + "_FILE"))
		usual := filepath.Join(secretsDir, usualFiles[name])
		if inImage {
			file = cmp.Or(findFile(name), file)
		} else if file == "" && exists(usual) {
			file = usual
		}
		if file == "" {
			continue
		}
		if key, err := parse.SecretFile(file); err == nil {
			keys = append(keys, key)
		} else if failed == nil {
			failed = fault.Wrap(fault.Invalid, err, "MINIO_%s_FILE", name)
		}
	}
	if len(keys) == 0 {
		return "", failed
	}
	return strings.Join(keys, "\n"), nil
}

// Ignore notes that a variable has no effect although Get has read it, so that WarnOfOthers reports
// it.
func (m *MinIOVariables) Ignore(name string) {
	m.used = slices.DeleteFunc(m.used, func(used string) bool { return used == name })
}

// TakeOlderKeys takes the first user's keys from MinIO's older variables MINIO_ACCESS_KEY and
// MINIO_SECRET_KEY, unless a setting already has one of the keys. It needs both variables, because
// applications use these names too, and one alone may be theirs.
func (m *MinIOVariables) TakeOlderKeys(c *daemon.Config) {
	if c.RootUser+c.RootUserFile+c.RootPassword+c.RootPasswordFile == "" &&
		hasKeyVariable("ACCESS_KEY") && hasKeyVariable("SECRET_KEY") {
		c.RootUser = m.Get("ACCESS_KEY")
		c.RootUserFile = m.Get("ACCESS_KEY_FILE")
		c.RootPassword = m.Get("SECRET_KEY")
		c.RootPasswordFile = m.Get("SECRET_KEY_FILE")
	}
}

// TakeKeyFiles takes the first user's keys from the files that MinIO's image reads. As in that
// image, such a file wins over a variable of the environment, but not over a variable in
// MINIO_CONFIG_ENV_FILE.
func (m *MinIOVariables) TakeKeyFiles(c *daemon.Config) {
	// take chooses between the text and the file of one key. name is the variable of that key, and
	// older is the one that earlier releases of MinIO used.
	take := func(text, file *string, name, older string) {
		found := cmp.Or(findFile(name), findFile(older))
		if found != "" && !slices.Contains(m.fromFile, name) {
			*text = ""
			*file = found
			m.used = append(m.used, older+"_FILE")
		} else if *text != "" {
			// The key is given as text, and no file wins over it. Drop the file name, because MinIO
			// would ignore a name that leads to no file.
			*file = ""
		}
	}
	take(&c.RootUser, &c.RootUserFile, "ROOT_USER", "ACCESS_KEY")
	take(&c.RootPassword, &c.RootPasswordFile, "ROOT_PASSWORD", "SECRET_KEY")
}

// HasOwnKeys reports whether a variable of ostor or a file of settings has any part of the first
// user's keys. Call it before the methods that take keys.
func HasOwnKeys(c *daemon.Config) bool {
	for name, value := range map[string]string{"root-user": c.RootUser, "root-user-file": c.RootUserFile,
		"root-password": c.RootPassword, "root-password-file": c.RootPasswordFile} {
		// A value counts unless it has come from a variable of MinIO.
		if variable, _ := variableOf(name); value != "" && !strings.HasPrefix(variable, minioPrefix) {
			return true
		}
	}
	return false
}

// FindKeyFiles resolves the names of the files with the first user's keys, and updates them in c.
// If a name is relative and the working directory has no such file, it looks in /run/secrets, as
// MinIO's image does.
func FindKeyFiles(c *daemon.Config) {
	c.RootUserFile = findSecret(c.RootUserFile)
	c.RootPasswordFile = findSecret(c.RootPasswordFile)
}

// findSecret returns the path of a file in secretsDir if the file exists only there. Otherwise it
// returns file.
func findSecret(file string) string {
	if secret := filepath.Join(secretsDir, file); filepath.IsLocal(file) && !exists(file) && exists(secret) {
		return secret
	}
	return file
}

// MayChooseKeys reports whether a variable or a file might give MinIO other keys than its default
// ones.
func (m *MinIOVariables) MayChooseKeys() bool {
	if slices.ContainsFunc([]string{"ACCESS_KEY", "SECRET_KEY", "CONFIG"}, hasKeyVariable) {
		return true
	}
	// MinIO may have keys in a file of variables that is named, but that ostor has not read.
	hasUnreadEnvFile := hasKeyVariable("CONFIG_ENV") && !slices.Contains(m.used, "CONFIG_ENV_FILE")
	if hasUnreadEnvFile {
		return true
	}
	// MinIO's image also reads a key from /run/secrets. Unless Stat says that this file does not
	// exist, assume that it does.
	_, err := os.Stat(filepath.Join(secretsDir, usualFiles["ROOT_USER"]))
	return !errors.Is(err, fs.ErrNotExist)
}

// hasKeyVariable reports whether MINIO_name or MINIO_name_FILE has a value.
func hasKeyVariable(name string) bool {
	return parse.Line(os.Getenv(minioPrefix+name)+os.Getenv(minioPrefix+name+"_FILE")) != ""
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// WarnOfOthers logs a line for each variable of MinIO that has no effect. It logs no values.
func (m *MinIOVariables) WarnOfOthers(log *slog.Logger) {
	for _, pair := range slices.Sorted(slices.Values(os.Environ())) {
		variable, value, _ := strings.Cut(pair, "=")
		name, ok := strings.CutPrefix(variable, minioPrefix)
		if !ok || value == "" {
			continue
		}
		hasEffect := slices.Contains(m.used, name) || slices.Contains(fromMinIO, settings.Spelled(name))
		// A variable is foreign if OSTOR_IGNORE_VARIABLES lists it, or if Kubernetes or Docker has
		// set it to announce a service.
		isForeign := slices.Contains(ignored(), variable) || ofPlatform.MatchString(pair)
		if !hasEffect && !isForeign {
			log.Warn("ignoring a variable of MinIO", "variable", variable, "advice", adviceForMinIO(name))
		}
	}
}

// adviceForMinIO says what to use instead of the variable MINIO_name.
func adviceForMinIO(name string) string {
	for _, a := range minioAdvice {
		if regexp.MustCompile("^(" + a.names + ")$").MatchString(name) {
			return a.advice
		}
	}
	return "ostor has no such setting"
}

// minioAdvice says what to use instead of a variable of MinIO. The first row that matches counts.
var minioAdvice = []struct{ names, advice string }{
	{"(ACCESS|SECRET)_KEY(_FILE)?", "for the first user's keys, set OSTOR_ROOT_USER and OSTOR_ROOT_PASSWORD"},
	{"ADDRESS|API_PORT_NUMBER", "set OSTOR_LISTEN"},
	{"CONSOLE_(ADDRESS|PORT_NUMBER)|BROWSER", "set OSTOR_CONSOLE to an address, or to none"},
	{"VOLUMES|DATA_DIR", "name the directory as the argument, or set OSTOR_MOUNT"},
	{"CONFIG_ENV_FILE", "only ostor server reads it, and the file must exist"},
	{"CONFIG|OPTS", "write the settings into a file, and name it with --config"},
	{"DOMAIN", "set OSTOR_DOMAIN"},
	{"SERVER_URL", "set OSTOR_PUBLIC_URL"},
	{"REGION|REGION_NAME|SITE_REGION", "ostor accepts all regions, unless you set OSTOR_REGION"},
	{"SCHEME|CERTS_DIR", "for HTTPS, set OSTOR_HTTPS_CERT and OSTOR_HTTPS_KEY"},
	{"PROMETHEUS_.*", "set OSTOR_METRICS, and for a token OSTOR_METRICS_TOKEN"},
	{"KMS_AUTO_ENCRYPTION", adviceForCluster(discovery.SettingEncryption)},
	{"KMS_.*", "SSE-S3 needs no setting; for SSE-KMS, set OSTOR_KMS"},
	{"AUDIT_WEBHOOK_.*", "set OSTOR_AUDIT_WEBHOOK and OSTOR_AUDIT_TOKEN; for S3 requests, set OSTOR_ACCESS_LOG"},
	{"NOTIFY_(WEBHOOK|KAFKA|NATS|AMQP|MQTT|REDIS)_.*", "run ostor admin add-target"},
	{"IDENTITY_OPENID_.*", "for the console, set OSTOR_SIGN_ON; for programs, run ostor admin add-trust"},
	{"IDENTITY_LDAP_.*", "ostor has no such setting: put an OpenID provider such as Dex in front of LDAP"},
	{"API_CORS_ALLOW_ORIGIN", "all origins are allowed, unless a bucket has CORS rules or OSTOR_DEFAULT_CORS is false"},
	{"API_ROOT_ACCESS", "only ostor server reads it"},
	{"API_STALE_UPLOADS_.*", adviceForCluster(discovery.SettingAbandonedUploads)},
	{"API_REQUESTS_.*", "run ostor account limits"},
	{"HTTP_TRACE", "set OSTOR_ACCESS_LOG"},
	{"MEMLIMIT", "set OSTOR_MEMORY"},
	{"SCANNER_.*|HEAL_.*", "set OSTOR_SCRUB_RATE"},
	{"STORAGE_CLASS_.*|ERASURE_.*|DISTRIBUTED_.*", "ostor has no such setting: redundancy comes from the file system"},
}
