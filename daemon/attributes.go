package daemon

import (
	"context"
	"path/filepath"

	"ostor/discovery"
	"ostor/fsbackend/attributes"
	"ostor/internal/cli"
)

// AttributesFor parses text into the file system attributes for new service directories. It first
// tests that they can be set below path, which is an ostor directory. An empty text means no
// attributes. To add a server to a storage class, pass the text that [discovery.AttributesOf]
// returns for another server of that class.
func AttributesFor(ctx context.Context, path, text string) (discovery.Attributes, error) {
	if text == "" {
		return discovery.Attributes{}, nil
	}
	a, err := attributes.Parse(text)
	if err != nil {
		return discovery.Attributes{}, cli.Usage(err)
	}
	setter, err := attributes.NewSetter(ctx, path, a)
	if err != nil {
		return discovery.Attributes{}, err
	}
	set := func(dir string) error { return setter.Set(ctx, filepath.Join(path, dir)) }
	return discovery.Attributes{Text: a.String(), Set: set}, nil
}
