#include "textflag.h"

#define CHUNK 65536

// STEP adds 8 bytes of each chunk to its sum.
#define STEP(offset) \
	CRC32Q (0*CHUNK+offset)(SI), AX; \
	CRC32Q (1*CHUNK+offset)(SI), BX; \
	CRC32Q (2*CHUNK+offset)(SI), CX; \
	CRC32Q (3*CHUNK+offset)(SI), DX

#define STORE(sum, offset) \
	NOTL sum; \
	MOVL sum, offset(DI)

// func fourChunks(sums *[16]byte, b *[4 * ChunkBytes]byte)
TEXT ·fourChunks(SB), NOSPLIT, $0-16
	MOVQ sums+0(FP), DI
	MOVQ b+8(FP), SI
	LEAQ CHUNK(SI), R8
	MOVL $-1, AX
	MOVL $-1, BX
	MOVL $-1, CX
	MOVL $-1, DX

next:
	PREFETCHT0 (0*CHUNK+512)(SI)
	PREFETCHT0 (1*CHUNK+512)(SI)
	PREFETCHT0 (2*CHUNK+512)(SI)
	PREFETCHT0 (3*CHUNK+512)(SI)
	STEP(0)
	STEP(8)
	STEP(16)
	STEP(24)
	STEP(32)
	STEP(40)
	STEP(48)
	STEP(56)
	ADDQ $64, SI
	CMPQ SI, R8
	JB   next

	STORE(AX, 0)
	STORE(BX, 4)
	STORE(CX, 8)
	STORE(DX, 12)
	RET
