package apply

import (
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"ostor/internal/iam/declared"
	"ostor/internal/text/parse"
)

// key reads an access key with its secret. Each of the two can also come from a file of its own.
func (r *reader) key(n *yaml.Node) (k declared.Key) {
	var keyInFile, secretInFile string
	// Read the fields. The access key goes into k.Name, and the contents of the two files go into
	// keyInFile and secretInFile.
	r.Object(n, r.entry(n, &k.Entry, "accessKey"), fields{"iam": value(r, &k.IAM, parse.Bool),
		"accessKeyFile": r.secretFile(&keyInFile), "secretFile": r.secretFile(&secretInFile),
		"secretKey": r.secretVariable(&k.SecretKey), "expires": optional(r, &k.Expires, expiry),
		"disabled": optional(r, &k.Disabled, parse.Bool)})
	if k.Name == "" {
		k.Name = keyInFile
	} else if keyInFile != "" {
		r.Fail(n.Line, "write accessKey or accessKeyFile, not both")
	}
	if k.SecretKey == "" {
		k.SecretKey = secretInFile
	} else if secretInFile != "" {
		r.Fail(n.Line, "write secretKey or secretFile, not both")
	}
	// Refuse a key with an unfilled placeholder. Allow its deletion, because the store may already
	// have such a key.
	hasPlaceholder := parse.Unexpanded(keyInFile) || parse.Unexpanded(k.SecretKey)
	if hasPlaceholder && !k.Delete {
		r.Fail(n.Line, "a file or variable of this key has a placeholder such as ${NAME}, which everybody can guess")
	}
	return k
}

// secretVariable reads a secret that is written as ${NAME}. It refuses all else, because the file
// of declarations must not contain the secret itself.
func (r *reader) secretVariable(to *string) func(*yaml.Node) {
	return func(n *yaml.Node) {
		if text := parse.Trim(n.Value); text == "" || variable.FindString(text) != text {
			r.Fail(n.Line, "secretKey takes only a variable, as in ${APP_SECRET}; or name a secretFile")
			return
		}
		value(r, to, func(secret string) (string, error) { return secret, nil })(n)
	}
}

// secretFile returns the reader of a field that names a file. The reader stores the file's only
// line in to.
func (r *reader) secretFile(to *string) func(*yaml.Node) {
	return func(n *yaml.Node) {
		value(r, to, func(name string) (string, error) {
			secret, err := r.readSecret(name)
			// If the name came from a variable, that variable may hold the secret itself by
			// mistake. So the error shows the field as it was written.
			if err != nil && name != parse.Trim(n.Value) {
				//nolint:gocritic // it hides a secret, whatever the words are
				err = errors.New(strings.ReplaceAll(err.Error(), name, parse.Trim(n.Value)))
			}
			return secret, err
		})(n)
	}
}

// readSecret returns the only line of a file with a secret. The line counts towards
// maxIncludedBytes.
func (r *reader) readSecret(name string) (string, error) {
	name, err := r.path(name)
	if err != nil {
		return "", err
	}
	secret, err := parse.SecretFile(name)
	if err == nil {
		err = r.include(secret)
	}
	if err != nil {
		return "", err
	}
	if strings.ContainsAny(secret, "\r\n") {
		return "", fmt.Errorf("%s has several lines; write only the value into it", name)
	}
	return secret, nil
}
