package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"syscall"

	"github.com/pelletier/go-toml/v2"

	"bfsd/internal/base/atomicfile"
	"bfsd/internal/base/terminal"
)

// maxFile bounds the size of cluster.toml; 13 replicas and 1024 gateways need less than a quarter of it.
const maxFile = 1 << 20

// strictFrom is the first feature level of a new cluster whose file must not be ambiguous. Older
// clusters may have run with such a file, so they must still start, and their backups be restored.
const strictFrom = 4

// Load reads and validates a cluster file.
func Load(path string) (*Cluster, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("opening the cluster file: %w; --config FILE or BFSD_CONFIG says where it is", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if errors.Is(err, syscall.EISDIR) {
		return nil, fmt.Errorf("reading the cluster file: %s is a directory; name the file cluster.toml in it", path)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the cluster file: %w", err)
	}
	if len(data) == 0 {
		return nil, fmt.Errorf("cluster file %s is empty: copy it from another member, as all have the same", terminal.Quote(path))
	}
	c, err := Parse(data)
	if err != nil {
		return nil, fmt.Errorf("cluster file %s: %w", terminal.Quote(path), err)
	}
	return c, nil
}

// Parse decodes and validates a cluster file. Missing limits, tunables and optimisations get their defaults. An unknown
// field is an error, because it is probably misspelled.
func Parse(data []byte) (*Cluster, error) {
	c := &Cluster{Durability: Disk, Limits: DefaultLimits(), Tunables: DefaultTunables(), Optimisations: AllOptimisations()}
	c.Optimisations.EarlyPropose = false // the builds that wrote files without it did not have it, and all members must agree
	if err := decode(data, c, func() bool { return c.FeatureLevel >= strictFrom }); err != nil {
		return nil, err
	}
	if err := c.checkAnonymous(c.Exports); err != nil {
		return nil, err
	}
	if err := c.Validate(); err != nil {
		return nil, err
	}
	return c, nil
}

// decode parses TOML as saved by editors on any system. strict says, once into is filled, whether
// an ambiguous line is an error.
func decode(data []byte, into any, strict func() bool) error {
	if len(data) > maxFile {
		return fmt.Errorf("it is larger than %d bytes", maxFile)
	}
	data = bytes.TrimPrefix(data, []byte("\ufeff")) // byte-order mark, written by Notepad
	if bytes.HasPrefix(data, []byte{0xff, 0xfe}) || bytes.HasPrefix(data, []byte{0xfe, 0xff}) {
		return errors.New("it is text in UTF-16: save it as UTF-8")
	}
	typed := readTyped(data)
	if err := typed.wrong.err(); err != nil {
		return err
	}
	if err := toml.NewDecoder(bytes.NewReader(typed.plain)).DisallowUnknownFields().Decode(into); err != nil {
		if wrong, ok := errors.AsType[*toml.DecodeError](err); ok && typed.parser.Error() != nil {
			line, column := wrong.Position()
			if r, ok := foreignCharacter(typed.plain, line, column); ok {
				return fmt.Errorf("line %d: unexpected character %#U; %s", line, r, syntaxAdvice(typed.plain, line))
			}
			return fmt.Errorf("%w; %s", explain(err), syntaxAdvice(typed.plain, line))
		}
		return explain(err)
	}
	if strict() {
		return typed.ambiguous.err()
	}
	return nil
}

// wrongType matches the decoder's error about a value of another type, and the field's Go type.
var wrongType = regexp.MustCompile(`cannot decode TOML .* of type u?([^\d ]+)\d*$`)

// forms say how to write the values of Go types.
var forms = map[string]string{
	"bool":     "true or false, without quotes",
	"int":      "a whole number, without quotes",
	"string":   "text in quotes",
	"[]string": `a list, as in ["a", "b"]`,
}

// explain turns a decoder error into one that names the line and the field.
func explain(err error) error {
	if unknown, ok := errors.AsType[*toml.StrictMissingError](err); ok {
		problems := make([]error, 0, len(unknown.Errors))
		for i := range unknown.Errors {
			e := &unknown.Errors[i]
			line, _ := e.Position()
			problems = append(problems, fmt.Errorf("line %d: there is no field %s: correct its name or remove it", line, strings.Join(e.Key(), ".")))
		}
		return errors.Join(problems...)
	}
	if wrong, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, column := wrong.Position()
		if key := strings.Join(wrong.Key(), "."); key != "" {
			if m := wrongType.FindStringSubmatch(err.Error()); m != nil && forms[m[1]] != "" {
				return fmt.Errorf("line %d: %s: it must be %s", line, key, forms[m[1]])
			}
			return fmt.Errorf("line %d: %s: %w", line, key, err)
		}
		return fmt.Errorf("line %d, column %d: %w", line, column, err)
	}
	return err
}

// Encode returns the contents of a cluster file, with a comment for every field.
func (c *Cluster) Encode() ([]byte, error) {
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("encoding a cluster file: %w", err)
	}
	var buf bytes.Buffer
	fmt.Fprintf(&buf, "# A bfsd cluster of %d replicas, of which %d may be faulty.\n"+
		"# It holds no secrets. Every replica and gateway needs a copy from somebody you trust: it says which replicas\n"+
		"# there are, and their keys.\n\n", c.N(), c.F())
	if err := toml.NewEncoder(&buf).Encode(c); err != nil {
		return nil, fmt.Errorf("encoding a cluster file: %w", err)
	}
	return buf.Bytes(), nil
}

// Save writes the cluster file, replacing an older one atomically.
func (c *Cluster) Save(path string) error {
	data, err := c.Encode()
	if err != nil {
		return err
	}
	if err := atomicfile.Replace(path, data, 0o644); err != nil {
		return fmt.Errorf("saving the cluster file: %w", err)
	}
	return nil
}
