package profile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/smithy-go/logging"

	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// files are the configuration file and the credentials file of the AWS tools. The SDK parses them,
// but silently skips what it cannot read or understand. So they are read and checked here first.
type files struct {
	profile string
	names   []string // the paths of the configuration file and of the credentials file
	// forSDK has the paths from which the SDK reads the two files. A path may be a pipe or
	// os.DevNull.
	forSDK []string

	endpoint string // where the profile sets an endpoint, as FILE:LINE, or ""
	comment  string // where a comment follows the profile's secret key, as FILE:LINE, or ""
	caBundle string // the profile's value of ca_bundle
	unread   string // a suffix for error messages, which names the files that could not be read

	bundle    Bundle // the CA bundle that load has read
	configErr error  // why the configuration file could not be read; it may have had an endpoint

	pipes   []*os.File
	writers sync.WaitGroup
}

// readFiles reads the configuration file and the credentials file for a profile. The parameter
// "named" is the profile's name. If it is "", readFiles takes the profile in AWS_PROFILE, or else
// the default one. "optional" says that the caller can do without the files, so a file that cannot
// be opened is skipped.
func readFiles(named string, optional bool) (*files, error) {
	f := &files{profile: cmp.Or(named, os.Getenv("AWS_PROFILE"), os.Getenv("AWS_DEFAULT_PROFILE"), "default")}
	err := f.read(os.Getenv("AWS_CONFIG_FILE"), config.DefaultSharedConfigFilename(), optional)
	if err == nil {
		err = f.read(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), config.DefaultSharedCredentialsFilename(), optional)
	}
	if err != nil {
		f.close()
		return nil, fault.Wrap(fault.Invalid, err, "read the AWS profile %q", f.profile)
	}
	return f, nil
}

// maxContinuations bounds the number of indented lines that continue the value of an earlier line.
// The SDK copies the whole value for each such line, so its time grows quadratically.
const maxContinuations = 1000

// read reads and examines one file, and adds it to f.names and f.forSDK. The parameter "chosen" is
// the path from an environment variable, if any, and "usual" is the default path. "optional" says
// that a file which cannot be read is skipped.
func (f *files) read(chosen, usual string, optional bool) error {
	name, err := parse.Path(cmp.Or(chosen, usual))
	if err != nil {
		return err
	}
	f.names = append(f.names, name)
	info, statErr := os.Stat(name)
	raw, err := parse.ReadFile(name, parse.ProfilesLimit)
	if err != nil {
		// If read skips the file and returns no error, the SDK gets an empty file in its place.
		f.forSDK = append(f.forSDK, os.DevNull)
		// The first file that is read is the config file.
		isConfig := len(f.names) == 1
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case statErr != nil && name == usual:
			// Skip a default file that is out of reach, as under sudo with another user's home.
		case !optional, errors.Is(err, fault.TooLarge), errors.Is(err, parse.ErrStopped):
			return err
		case isConfig:
			f.configErr = err
		}
		// The file is skipped, but later error messages will mention it.
		f.unread += "; " + err.Error()
		return nil
	}
	// f.examine removes the characters that the SDK would misread. The number of continuation lines
	// is limited, because the SDK's time grows quadratically with it.
	text := f.examine(name, string(parse.Text(raw)))
	if len(continuation.FindAllStringIndex(text, maxContinuations+1)) > maxContinuations {
		return fmt.Errorf("%s has more than %d indented lines without a key, which is the limit", name,
			maxContinuations)
	}

	// Let the SDK open the file itself if two things hold: the text needs no change, and a second
	// read of the file would give the same text.
	if text == string(raw) && statErr == nil {
		if rereadable := info.Mode().IsRegular() || text == ""; rereadable {
			f.forSDK = append(f.forSDK, name)
			return nil
		}
	}

	// The SDK cannot read the file itself, so pass the text through a pipe. The SDK only takes
	// names of files, and a temporary file would put secrets on a disk.
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	f.writers.Go(func() {
		_, _ = w.WriteString(text) // fails only if the SDK does not read the pipe
		_ = w.Close()
	})
	pipe := fmt.Sprintf("/dev/fd/%d", r.Fd())
	f.pipes = append(f.pipes, r)
	f.forSDK = append(f.forSDK, pipe)
	_, err = os.Stat(pipe)
	// Stat fails on a system without /dev/fd. There the user must save the file in the form that
	// the SDK can read itself.
	return fault.Wrap(fault.Invalid, err, "save %s as UTF-8 without a byte order mark", name)
}

// load lets the SDK load the profile. The SDK gets the CA bundle and token files through this
// package, which limits their sizes.
func (f *files) load(ctx context.Context, named string) (aws.Config, error) {
	return config.LoadDefaultConfig(ctx, config.WithSharedConfigProfile(named), config.WithLogger(logging.Nop{}),
		// f.forSDK has the configuration file first, and the credentials file second.
		config.WithSharedConfigFiles(f.forSDK[:1]), config.WithSharedCredentialsFiles(f.forSDK[1:]),
		config.WithHTTPClient(awshttp.NewBuildableClient()), f.withBundle,
		config.WithWebIdentityRoleCredentialOptions(func(o *stscreds.WebIdentityRoleOptions) {
			if name, ok := o.TokenRetriever.(stscreds.IdentityTokenFile); ok {
				o.TokenRetriever = tokenFile(name)
			}
		}),
		config.WithEndpointCredentialOptions(func(o *endpointcreds.Options) {
			if name := os.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); name != "" {
				o.AuthorizationTokenProvider = tokenFile(name)
			}
		}))
}

// tokenFile is the path of a file with a token that the SDK exchanges for keys.
type tokenFile string

// GetIdentityToken implements stscreds.IdentityTokenRetriever.
func (f tokenFile) GetIdentityToken() ([]byte, error) {
	return parse.ReadFile(string(f), parse.SecretLimit)
}

// GetToken implements endpointcreds.AuthTokenProvider.
func (f tokenFile) GetToken() (string, error) {
	token, err := f.GetIdentityToken()
	return string(token), err
}

// close closes the pipes, and waits for the goroutines that write to them.
func (f *files) close() {
	for _, r := range f.pipes {
		_ = r.Close()
	}
	f.writers.Wait()
}

var (
	sectionLine  = regexp.MustCompile(`^\s*\[\s*(?:profile\s+)?(.*?)\s*\]`)
	endpointLine = regexp.MustCompile(`(?i)^\s*(?:aws_|s3_)*endpoint(?:[-_ ]?url)?\s*[=:]\s*[^\s#;]`)
	secretLine   = regexp.MustCompile(`(?i)^(\s*aws_secret_access_key\s*[=:])\s*(.*)`)
	bundleLine   = regexp.MustCompile(`(?i)^\s*ca_bundle\s*[=:]\s*(.*)`)
	continuation = regexp.MustCompile(`(?m)^[ \t]+[^\s#;\[=:][^=:\n]*$`)
	comment      = regexp.MustCompile(`\s[#;]`)
)

// examine scans the text of the named file, and records the profile's ca_bundle. So that later
// errors can point to them, it also records the lines that have an endpoint, or a comment after the
// secret key. It returns the text for the SDK, without the characters that the SDK would misread.
func (f *files) examine(name, text string) string {
	// Remove the characters that editors do not show. Concatenated files have a byte order mark in
	// the middle, and text from web pages has no-break spaces.
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\uFEFF", "", "\u00A0", " ").Replace(text)
	lines := strings.Split(text, "\n")
	inProfile := false
	for i, line := range lines {
		where := fmt.Sprintf("%s:%d", name, i+1)
		if m := sectionLine.FindStringSubmatch(line); m != nil {
			inProfile = m[1] == f.profile
		}
		// The group of bundleLine is the value. Cut a comment off the value, and remove the quotes.
		if m := bundleLine.FindStringSubmatch(line); inProfile && m != nil {
			f.caBundle = strings.Trim(comment.Split(m[1], 2)[0], " \t\"'")
		}
		if inProfile && endpointLine.MatchString(line) {
			f.endpoint = where
		}
		// In a match of secretLine, m[1] is the name with its = or :, and m[2] is the rest of the
		// line without leading spaces.
		m := secretLine.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		// If the secret key begins with # or ;, remove the space before it. Otherwise the SDK takes
		// the whole key for a comment.
		if strings.IndexAny(m[2], "#;") == 0 {
			lines[i] = m[1] + m[2]
		}
		if inProfile && comment.MatchString(m[2]) {
			f.comment = where
		}
	}
	return strings.Join(lines, "\n")
}
