package config

import (
	"os"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"ostor/daemon"
	"ostor/internal/text/parse"
)

// Secrets often contain # or $, to which the file formats give a meaning. The functions in this
// file detect that case, by comparing the parser's value with the text of the line. The setting
// keeps the parser's value, because existing users and backups were created with it.

// written describes a value that its author may have meant differently than the parser has read it.
// It is zero if there is no such doubt.
type written struct {
	// readings has what the author may have meant, the literal text first.
	readings []string
	// uncut is set if the parser has cut the value at # or $. It is the whole value as written,
	// without a comment that follows it.
	uncut string
}

// noteWritten handles a value that the parser may have cut at # or $. For the backup passphrase, it
// keeps all possible readings. For the audit token, it uses the uncut text. For other settings, it
// adds a warning. Call it after loader.set.
func (l *loader) noteWritten(name string, v value) {
	switch {
	case name == "backup-passphrase" && v.readings != nil:
		// Keep all readings, because only an attempt to open the repository can show which one is
		// the right passphrase.
		l.config.UnclearPassphrase = &daemon.Unclear{Where: v.where(name), Readings: v.readings}
	case v.uncut == "":
		// Nothing was cut.
	case name == "audit-token" && !reference.MatchString(v.uncut):
		// No receiver of audit entries would accept the cut token, so using the whole token cannot
		// break a setup that works.
		l.config.AuditToken = v.uncut
	default:
		l.warnings = append(l.warnings, warning{"a value is cut at # or $", v.where(name),
			"put it in single quotes to keep all of it, or remove the part that has no effect"})
	}
}

var (
	reference     = regexp.MustCompile(`^\$([A-Z0-9_]+|\{[A-Z0-9_]+\})$`)
	bareReference = regexp.MustCompile(`(?:^|[^\\])\$([A-Z0-9_]+)`)
	comment       = regexp.MustCompile(`(^|\s+)#(\s.*)?$|\s+#.*`)
	quotedValue   = regexp.MustCompile(`^(?:"(.*)"|'(.*)')(?:\s*#.*)?$`)
	lineEnds      = strings.NewReplacer("\r\n", "\n", "\r", "\n")
)

// writtenVariable compares the last line that sets key in a file of variables with the value that
// the parser has found. If the author may have meant something else, it returns the other readings.
// variables has the parser's values of all keys.
func writtenVariable(text []byte, key string, variables map[string]string) (w written) {
	// Find the text after the = of the key's last assignment.
	file := lineEnds.Replace(string(text))
	starts := regexp.MustCompile(`(?m)^\s*(export\s+)?`+regexp.QuoteMeta(key)+`(\s*=|:\s)`).FindAllStringIndex(file, -1)
	if starts == nil {
		return w
	}
	rest := file[starts[len(starts)-1][1]:]
	line, _, _ := strings.Cut(rest, "\n")
	line = parse.Trim(line)

	// literal is the value as written, and word is the value without a trailing comment. Enclosing
	// quotes are removed from both. If the value has no quotes, the parser cuts it at any #.
	literal := line
	word := comment.ReplaceAllString(line, "")
	cut := strings.Contains(word, "#")
	inner := quotedValue.FindStringSubmatch(line)
	if inner != nil {
		// The two groups match a text in double and in single quotes. Only one of them is filled.
		literal = inner[1] + inner[2]
		word = inner[1] + inner[2]
		cut = false
	}

	// The value is not ambiguous if systemd would read the same value, if it consists of a single
	// variable that was expanded, or if it is empty.
	parsed := parse.Trim(variables[key])
	bySystemd := parse.Trim(asSystemdReads(rest))
	isResolvedReference := parsed != "" && reference.MatchString(word)
	isEmpty := parsed == "" && word == ""
	if parsed == bySystemd || isResolvedReference || isEmpty {
		return w
	}

	// The parser replaces an undefined $NAME by nothing, which also cuts the value.
	for _, m := range bareReference.FindAllStringSubmatch(word, -1) {
		_, inFile := variables[m[1]]
		_, inEnvironment := os.LookupEnv(m[1])
		if !inFile && !inEnvironment && parsed != word {
			cut = true
		}
	}
	// Report what the author may have meant. If the parser has cut the value, also report the whole
	// value.
	w.readings = []string{literal, bySystemd, word}
	if cut {
		w.uncut = word
	}
	return w
}

// asSystemdReads returns the value that EnvironmentFile= finds at the start of a text. systemd has
// no comments after a value, and expands no variables.
func asSystemdReads(text string) string {
	var value []byte
	var quote byte // the quote that is open, or 0
	bare := false  // true within text without quotes, where quotes and blanks are ordinary characters
	for i := 0; i < len(text); i++ {
		c := text[i]
		isQuote := c == '"' || c == '\''
		isBlank := c == ' ' || c == '\t'
		switch {
		// The closing quote is no part of the value.
		case quote != 0 && c == quote:
			quote = 0
		case c == '\\' && quote != '\'' && i+1 < len(text):
			// A backslash escapes the next character. Within double quotes, the backslash stays
			// unless that character is special. An escaped line end joins two lines.
			i++
			if quote == '"' && !strings.Contains("\"\\`$\n", text[i:i+1]) {
				value = append(value, c)
			}
			bare = quote == 0
			if text[i] != '\n' {
				value = append(value, text[i])
			}
		case quote != 0:
			value = append(value, c)
		case c == '\n':
			return string(value)
		case !bare && isQuote:
			quote = c
		// Outside of quotes, a blank is dropped unless text without quotes has begun before it.
		case bare || !isBlank:
			value = append(value, c)
			bare = true
		}
	}
	return string(value)
}

// writtenYAML checks an unquoted YAML value for other readings. YAML drops a first word that begins
// with &, and everything from " #" on.
func writtenYAML(text []byte, n *yaml.Node) (w written) {
	lines := strings.Split(lineEnds.Replace(string(text)), "\n")
	// A style other than 0 means that the value is quoted, is a block, or has a tag.
	if n.Kind != yaml.ScalarNode || n.Style != 0 || n.Line > len(lines) {
		return w
	}
	// The variable "line" is the rest of the line from where the value begins, and "after" is what
	// follows the value. In the result, the field "readings" has what the author may have meant.
	chars := []rune(lines[n.Line-1])
	line := parse.Trim(string(chars[min(n.Column-1, len(chars)):]))
	after, _ := strings.CutPrefix(line, n.Value)
	switch isNull := n.ShortTag() == "!!null"; {
	case n.Value == "" && len(line) > 1 && line[0] == '#' && line[1] != ' ':
		// The value is a word such as #winter, which YAML has taken for a comment.
		return written{readings: []string{line}, uncut: comment.ReplaceAllString(line, "")}
	case n.Value == "":
		// The key really has no value.
	case isNull:
		w.readings = []string{""} // The line says ~ or null.
	// YAML has dropped a first word that begins with &, or a comment after the value.
	case n.Anchor != "", strings.HasPrefix(parse.Trim(after), "#"):
		w.readings = []string{line}
	}
	return w
}
