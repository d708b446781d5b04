package serve

import (
	"bytes"
	"context"
	"io"

	"ostor"
	"ostor/cmd/internal/endpoint"
	"ostor/cmd/internal/usermove"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/miniodrive"
	"ostor/internal/text/parse"
	"ostor/migrate"
	"ostor/migrate/iam"
)

// moveUsers imports the users, groups and service accounts, and returns how many of them could not
// be imported. It may give m.To other keys.
func (o *migrateOptions) moveUsers(ctx context.Context, m *migrate.Migration, out io.Writer) (failed int, err error) {
	// Read the users from the file of --iam, or else from a drive that is copied as a whole.
	var export *iam.Export
	if o.iam != "" {
		b, err := parse.ReadFile(o.iam, parse.ExportLimit)
		if err != nil {
			return 0, cli.Usage(fault.Wrap(fault.Invalid, err, "--iam"))
		}
		export, err = iam.Read(bytes.NewReader(b), int64(len(b)))
		if err != nil {
			return 0, err
		}
	}
	if o.drive != nil && o.iam == "" && len(o.buckets) == 0 {
		export, err = usermove.OfDrive(ctx, o.drive)
		if miniodrive.IsUnreadable(err) {
			f := migrate.Finding{What: "all users", Reason: err.Error()}
			printLine(out, o.json, "finding", f, f.String())
			return 1, nil // All users together count as one failure.
		} else if err != nil {
			return 0, err
		}
	}

	// Import the users, or only check them if a dry run has no target.
	var r usermove.Result
	if m.To == nil && o.iam == "" {
		r, err = usermove.Check(ctx, m, export, ostor.FirstUser)
	} else {
		var target *endpoint.Endpoint
		target, err = o.findOstor(ctx)
		if err != nil {
			return 0, cli.Usage(err)
		}
		r, err = usermove.Run(ctx, m, usermove.Options{Ostor: target, Keys: target.Keys, Export: export,
			Update: o.follow, DryRun: o.dryRun, Note: func(text string) { printLine(out, o.json, "note", text, text) }})
	}
	// Print the report, if there is one.
	switch {
	case err != nil || r.Report == nil:
		return 0, err
	case o.json:
		const asJSON, noText = true, ""
		printLine(out, asJSON, "users", r.Report, noText)
		return r.Failed, nil
	}
	return r.Failed, r.Report.Print(out, o.dryRun || o.compare)
}

// copyQuotas gives the buckets in the target the quotas that they have on the drive.
func (o *migrateOptions) copyQuotas(ctx context.Context, m *migrate.Migration) error {
	ostor, err := o.findOstor(ctx)
	if err != nil {
		return err
	}
	return usermove.CopyQuotas(ctx, m, o.drive, ostor.As(ostor.Keys))
}

// findOstor returns the management API of the target. It trusts the same CAs as the copy.
func (o *migrateOptions) findOstor(ctx context.Context) (*endpoint.Endpoint, error) {
	ostor, err := endpoint.Find(ctx, o.to, o.profile)
	if err != nil {
		return nil, err
	}
	if o.ostorCAs != nil {
		ostor.Trust(o.ostorCAs)
	}
	return ostor, nil
}
