package inspect

import (
	"encoding/binary"
	"fmt"
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
	"ostor/pools"
)

// pool inspects a pool file. Inside a service's directory, only the blocks that objects use must be
// valid. For a file on its own, nothing shows which blocks these are.
func (in *inspector) pool(f *file) error {
	b, err := readStart(f.abs, pools.SystemBytes)
	if err != nil {
		return err
	}
	// Only the check of an object server whose tree and log are intact shows which blocks are in
	// use.
	blocks := &fileBlocks{}
	known := false // whether the used blocks of this file are known
	if f.svc != nil && in.opts.Check && f.svc.id.Type() == cluster.TypeObject {
		if s := in.load(f.svc); s != nil && s.Manifest != nil && !f.svc.damaged {
			known = true
		}
	}

	// Check that the system block is valid, and names this service and file.
	sys, err := pools.DecodeSystem(b)
	// The variable "name" is the name that opens the file in f.fs. For a file outside of a service,
	// any name opens the file (see loneFS), so f.dir serves as a placeholder.
	name := f.dir
	if f.svc != nil {
		name = genDir(f) + "/" + f.name
	}
	switch {
	case err != nil:
		in.refused(f.abs, noOffset, "system block", "the system block of a pool file", err)
		return nil
	case f.svc == nil: // There is no service to compare with.
	// The system block says to which service the file belongs, and which name the file should have
	// there. Both must match where the file was found.
	case sys.Service != f.svc.id || sys.File.Name(f.dir) != name:
		in.damage(f.abs, noOffset, "system block", fmt.Sprintf("service %s, %s", f.svc.id, name),
			fmt.Sprintf("service %s, %s", sys.Service, sys.File.Name(f.dir)))
		return nil
	}
	// Get the blocks of this file that objects use. If these are unknown, the set stays empty.
	if known && f.svc.blocks[sys.File] != nil {
		blocks = f.svc.blocks[sys.File]
	}
	in.Items++
	// The last four bytes of the system block are its checksum.
	in.line(f.abs, noOffset, "pool", field{"service", sys.Service.String()}, field{"file", sys.File.String()},
		field{"block_bytes", sys.File.Pool.BlockBytes()}, field{"blocks", sys.Geometry.Blocks()},
		field{"blocks_per_region", sys.Geometry.BlocksPerRegion}, field{"regions", sys.Geometry.Regions},
		field{"created_ms", sys.CreatedMs}, crcField(binary.LittleEndian.Uint32(b[pools.SystemBytes-4:])))

	// Verify each block. Count the invalid blocks that do not amount to damage.
	free := 0  // invalid blocks that no object needs
	blank := 0 // blocks without a payload; counted only if it is unknown which blocks are in use
	var seen bitmap
	// The slice "left" starts with the expected sum of hashes for each group of blocks. Each hash
	// covers a block's number and its object. The hash of each header that is found is subtracted.
	// If all headers name the right objects, all sums end at 0.
	left := slices.Clone(blocks.owners)
	const verifyPayloads = true
	_, err = pools.Inspect(in.ctx, f.fs, name, verifyPayloads, func(x pools.Inspected) error {
		seen.set(x.Block)
		if x.Err != nil {
			switch {
			// A block is "written" if it must have the header and the payload of an object. No
			// other block needs to be valid.
			case known && !blocks.written(x.Block) && !fault.IsNewer(x.Err):
				free++
			// The payload has only zeros, like a free block whose space was given back.
			case !known && x.Blank:
				blank++
			default:
				in.failed(f.base(), f.abs, "block", x.Err)
			}
			return nil
		}
		if blocks.written(x.Block) {
			left[x.Block/groupBlocks] -= ownerHash(x.Block, x.Header.Object)
		}
		in.Items++
		if h := x.Header; !in.opts.Check {
			in.line(f.abs, sys.Geometry.BlockOffset(sys.File.Pool, x.Block), "block", field{"number", x.Block},
				field{"object", h.Object.String()}, field{"part", h.Part}, field{"object_offset", h.Offset},
				field{"bytes", h.Length}, field{"object_bytes", h.SizeBytes}, crcField(h.CRC))
		}
		return nil
	})
	if err != nil {
		return err
	}

	// Report the blocks that must have the header of an object, but for which no header was found.
	// Each element of the bitmap blocks.used covers 64 blocks.
	for i := range uint32(len(blocks.used) * 64) {
		if blocks.written(i) && !seen.has(i) {
			in.damage(f.abs, sys.Geometry.HeaderOffset(sys.File.Pool, i), fmt.Sprintf("header of block %d", i),
				"a header of an object", "none")
		}
	}
	// If the sum of a group of blocks has not ended at 0, examine the group again, to report the
	// headers that name the wrong object.
	differing := map[uint32]bool{}
	for group, sum := range left {
		if sum != 0 {
			differing[uint32(group)] = true
		}
	}
	if len(differing) > 0 {
		if err := in.wrongOwners(f, sys, name, differing); err != nil {
			return err
		}
	}
	if blank > 0 {
		in.note(f.abs, noOffset, fmt.Sprintf("%s without any payload, as after a deletion: only a check of the whole "+
			"service shows whether an object needs them", parse.FormatCount(blank, "block")))
	}
	if free > 0 {
		in.note(f.abs, noOffset, fmt.Sprintf("%s without an object and without a valid payload: this is no damage",
			parse.FormatCount(free, "block")))
	}
	return nil
}
