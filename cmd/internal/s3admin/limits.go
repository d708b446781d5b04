package s3admin

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"ostor/gateway/limits"
	"ostor/internal/cli"
	"ostor/internal/fault"
)

// gigabyte is the unit of a quota that is given or printed without a unit.
const gigabyte = 1_000_000_000

func setQuotas(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "set-quotas {-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} {-s GB | --objects N} [-V ID]",
		Short: "limit how much an account or a bucket may store",
		Long: `set-quotas limits how many bytes and objects an account or a bucket may store. An account's quota
covers all its buckets together. All versions of objects and all unfinished uploads count.

With -o, the command sets the default for all accounts or buckets that have no quota of their own. A
value of 0 means no quota, even if there is a default.

Uploads that would exceed a quota get the error QuotaExceeded before their bytes are stored.`,
		Example: `  ostor admin set-quotas -e user@email.com -s 1024
  ostor admin set-quotas -b bucket1 --objects 1000000
  ostor admin set-quotas -o user -s 1.5TB`,
	}).withLimited()
	size := s.Flags().StringP("size", "s", "", "quota in `GB` (1,000,000,000 bytes), or with a unit: 500MB, 1.5TiB")
	objects := s.Flags().String("objects", "", "largest `NUMBER` of objects")
	s.MarkFlagsOneRequired("size", "objects")
	return s.run(func(ctx context.Context, c *client) error {
		quota := limits.Change{}
		for _, f := range []struct{ flag, field, text string }{
			{"size", "quotaBytes", *size}, {"objects", "quotaObjects", *objects},
		} {
			if !s.Flags().Changed(f.flag) {
				continue
			}
			if err := quota.SetText(f.field, f.text, gigabyte); err != nil {
				return cli.Usage(fault.Wrap(fault.Invalid, err, "--%s", f.flag))
			}
		}
		if err := s.change(ctx, c, quota); err != nil {
			return err
		}
		return s.printQuotas(ctx, c)
	})
}

func queryQuotas(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:     "query-quotas {-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} [-V ID]",
		Short:   "show a quota; its size is in GB, and 0 is no quota",
		Example: "  ostor admin query-quotas -e user@email.com",
	}).withLimited()
	return s.run(s.printQuotas)
}

// printQuotas prints the quota in effect: as JSON, as a table for people, or as text for scripts.
func (l limited) printQuotas(ctx context.Context, c *client) error {
	applied, err := l.values(ctx, c)
	if err != nil {
		return err
	}
	if *l.asJSON {
		return writeJSON(l.OutOrStdout(), limits.Limits{QuotaBytes: &applied.Bytes, QuotaObjects: &applied.Objects})
	}
	if l.forPeople() {
		return l.print(nil, quotaKind.table(applied))
	}
	objects := ""
	if applied.Objects > 0 {
		objects = fmt.Sprintf("objects: '%d'\n", applied.Objects)
	}
	return l.printf("version: '1'\nsize: '%s'\n"+objects+"type: '%s'\n",
		strconv.FormatFloat(float64(applied.Bytes)/gigabyte, 'f', -1, 64), l.kind())
}

func removeQuotas(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:     "rm-quotas {-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} [-V ID]",
		Short:   "remove a quota, so that the default applies",
		Example: "  ostor admin rm-quotas -b bucket1",
	}).withLimited()
	return s.run(func(ctx context.Context, c *client) error {
		if err := s.change(ctx, c, limits.NoQuota); err != nil {
			return err
		}
		if *s.asJSON {
			return s.printQuotas(ctx, c)
		}
		_, err := fmt.Fprintln(s.OutOrStdout(), "successfully removed quotas")
		return err
	})
}

func setLimits(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "set-limits {-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} -t ops|bandwidth -L NAME=VALUE... [-V ID]",
		Short: "limit how fast an account or a bucket may be used",
		Long: `set-limits limits the requests per second (-t ops) or the bandwidth (-t bandwidth) of an account or
a bucket. A limit applies to all gateways together. A value of 0 means no limit, even if there is a
default.

  -t ops        -L get=, put=, list=, delete=: operations a second
                -L default=: the limit for operations that have no limit of their own
  -t bandwidth  -L out=, in=: kilobytes a second to and from clients, or with a unit: 10MB

Requests above a limit of operations fail with the error SlowDown, which says when to try again.
Transfers above a limit of bandwidth are slowed down.`,
		Example: `  ostor admin set-limits -e user@email.com -t ops -L get=3600 -L put=100
  ostor admin set-limits -b bucket1 -t bandwidth -L out=100`,
	}).withLimited()
	kind := s.Flags().StringP("type", "t", "", "`KIND` of limit: ops or bandwidth")
	values := s.Flags().StringSliceP("limit", "L", nil, "a limit as `NAME=VALUE`, such as get=100; may be repeated")
	s.require("type")
	s.require("limit")
	return s.run(func(ctx context.Context, c *client) error {
		change := limits.Change{}
		for _, v := range *values {
			name, text, ok := strings.Cut(v, "=")
			if !ok {
				return cli.Usage(fault.New(fault.Invalid, "--limit %q: want NAME=VALUE. A comma separates "+
					"limits, so write numbers as 1000 or 0.5", v))
			}
			if err := change.Set(*kind, name, text); err != nil {
				return cli.Usage(err)
			}
		}
		if err := s.change(ctx, c, change); err != nil {
			return err
		}
		return s.printLimits(ctx, c)
	})
}

func queryLimits(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:     "query-limits {-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} [-V ID]",
		Short:   "show limits of operations and bandwidth; 0 is no limit",
		Example: "  ostor admin query-limits -e user@email.com",
	}).withLimited()
	return s.run(s.printLimits)
}

// printLimits prints the limits of operations and bandwidth in effect: as JSON, as a table for
// people, or as text for scripts.
func (l limited) printLimits(ctx context.Context, c *client) error {
	applied, err := l.values(ctx, c)
	if err != nil {
		return err
	}
	if *l.asJSON {
		return writeJSON(l.OutOrStdout(), limits.Limits{Requests: &applied.Default, Get: &applied.Get,
			Put: &applied.Put, List: &applied.List, Delete: &applied.Delete,
			BytesOut: &applied.Out, BytesIn: &applied.In})
	}
	if l.forPeople() {
		return l.print(nil, rateKind.table(applied))
	}
	rate := limits.FormatRate
	err = l.printf("ops:default=%sops/s\nops:get=%sops/s\nops:put=%sops/s\nops:list=%sops/s\nops:delete=%sops/s\n"+
		"bandwidth:out=%skbs/s\n", rate(applied.Default), rate(applied.Get), rate(applied.Put),
		rate(applied.List), rate(applied.Delete), limits.FormatKilobytes(applied.Out))
	if err != nil || applied.In == 0 {
		return err
	}
	return l.printf("bandwidth:in=%skbs/s\n", limits.FormatKilobytes(applied.In))
}

func removeLimits(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:     "rm-limits {-e ADDRESS | -i ID | -b BUCKET | -o user|bucket} [-V ID]",
		Short:   "remove all limits of operations and bandwidth, so that the defaults apply",
		Example: "  ostor admin rm-limits -b bucket1",
	}).withLimited()
	return s.run(func(ctx context.Context, c *client) error {
		if err := s.change(ctx, c, limits.NoRates); err != nil {
			return err
		}
		if *s.asJSON {
			return s.printLimits(ctx, c)
		}
		_, err := fmt.Fprintln(s.OutOrStdout(), "successfully removed limits")
		return err
	})
}
