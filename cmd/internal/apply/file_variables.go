package apply

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"ostor/internal/text/parse"
)

// variable matches ${NAME}, and a shell's forms with a default, such as ${NAME:-x}. It does not
// match the variables of IAM policies, such as ${*}, ${?}, ${$} and ${aws:username}.
var variable = regexp.MustCompile(`\$\{([A-Za-z_]\w*)(:?[-=?+][^}:]*|:[-=?+][^}]*)?\}`)

// expand replaces each ${NAME} by the value of that environment variable, passed through escape. A
// value is not expanded again. Errors never show a value or a default, which may be secret.
func (r *reader) expand(text string, escape func(string) string) (_ string, err error) {
	if !strings.Contains(text, "${") {
		return text, nil
	}
	text = variable.ReplaceAllStringFunc(text, func(match string) string {
		m := variable.FindStringSubmatch(match)
		name := m[1]
		hasDefault := m[2] != ""
		value := parse.Trim(os.Getenv(name))
		switch {
		case err != nil: // Keep the first error.
		case hasDefault:
			err = fmt.Errorf("a variable has no default here; write ${%.80s}, and set it", name)
		case value == "":
			err = fmt.Errorf("the variable %.80s is not set, or is empty", name)
		case strings.ContainsAny(value, "\r\n"):
			err = fmt.Errorf("the variable %.80s has several lines", name)
		default:
			err = r.include(value)
		}
		if err != nil {
			return ""
		}
		return escape(value)
	})
	return text, err
}

// asItIs is the escaping function for text that needs no escaping.
func asItIs(value string) string { return value }

// inJSON escapes a value so that it can stand inside a JSON string.
func inJSON(value string) string {
	quoted, _ := json.Marshal(value) // Marshalling a string cannot fail.
	return string(quoted[1 : len(quoted)-1])
}

// maxIncludedBytes limits the total size of the files and variables that a file refers to. Each of
// them counts as often as it is referred to.
const maxIncludedBytes = 256 << 20

// include adds a text from another file or from a variable to the total, and fails if the total
// exceeds maxIncludedBytes.
func (r *reader) include(text string) error {
	r.included += int64(len(text))
	if r.included > maxIncludedBytes {
		return fmt.Errorf("the named files and variables have more than %s together; split the file",
			parse.FormatSize(maxIncludedBytes))
	}
	return nil
}

// foreign matches the placeholders of shells, Kubernetes and template engines. Such a placeholder
// in the file means that the other tool has not filled it in.
var foreign = regexp.MustCompile(`\$[{(]|\{\{|\{%|<%|^\$[A-Za-z_]|^<.+>$`)

var errForeign = errors.New("nothing has filled in this variable or template; write ${NAME} for a variable of the " +
	"environment")

// word checks the text of a name, an e-mail address or an access key. It refuses a placeholder that
// was not filled in.
func word(text string) (string, error) {
	if foreign.MatchString(text) || parse.Unexpanded(text) {
		return "", errForeign
	}
	return text, nil
}

// folder checks a text of the form BUCKET or BUCKET/FOLDER for the placeholder of a template. It
// need not check for $, because package declared refuses every $ with a better message.
func folder(text string) (string, error) {
	if strings.Contains(text, "{{") {
		return "", errForeign
	}
	return text, nil
}
